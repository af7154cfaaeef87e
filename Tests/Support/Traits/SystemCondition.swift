import Foundation
package import Testing

extension Trait where Self == ConditionTrait {
    /// Skips a test where the system or the compiler does not allow it, but never in `.ci/run`, which must notice that.
    package static func enabledInCI(orIf isPossible: Bool, _ reason: Comment) -> Self {
        let isCI = ProcessInfo.processInfo.environment["REDLOCK_CI"] == "1"
        return .enabled(if: isCI || isPossible, reason)
    }
}
