import Foundation
package import Testing

package enum LongChecks {
    package static let areEnabled = ProcessInfo.processInfo.environment["REDLOCK_LONG_CHECKS"] == "1"
    /// Whether the nightly workflow runs the tests, which has time for more cases than CI has on each push.
    package static let isNightly = ProcessInfo.processInfo.environment["REDLOCK_NIGHTLY_CHECKS"] == "1"

    /// The cases of a slow test: `all` in the long checks, and otherwise only `plain`, which is the first by default.
    package static func cases<Case>(_ all: some Collection<Case>, plain: [Case]? = nil) -> [Case] {
        areEnabled ? Array(all) : plain ?? Array(all.prefix(1))
    }
}

extension Trait where Self == ConditionTrait {
    /// Marks a *long check*: a search, a slow procedure, a slow corner of a feature that has a plain test, or a test that needs
    /// a large tool. CI runs them all.
    package static var long: Self {
        .enabled(if: LongChecks.areEnabled, "a long check: ./cluster.sh test --long")
    }
}
