import Foundation
package import Testing

extension Trait where Self == ConditionTrait {
    /// Marks a *long check*: a search, a slow procedure, or a test that needs a large tool. CI runs them all.
    package static var long: Self {
        .enabled(if: ProcessInfo.processInfo.environment["REDLOCK_LONG_CHECKS"] == "1", "a long check: ./cluster.sh test --long")
    }
}
