import Foundation
package import Testing

package enum LongChecks {
    package static let areEnabled = ProcessInfo.processInfo.environment["REDLOCK_LONG_CHECKS"] == "1"
}

extension Trait where Self == ConditionTrait {
    /// Marks a *long check*: a search, a slow procedure, or a test that needs a large tool. CI runs them all.
    package static var long: Self {
        .enabled(if: LongChecks.areEnabled, "a long check: ./cluster.sh test --long")
    }
}
