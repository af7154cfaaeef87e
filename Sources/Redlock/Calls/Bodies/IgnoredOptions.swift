import Logging
import RedlockCore

/// Warns of options that a reentrant call does not get, because it uses the lease of the call around it.
enum IgnoredOptions {
    static func check(_ request: LockRequest, inside scope: HeldScope, in runtime: ClientRuntime) {
        for option in unmetOptions(of: request, inside: scope, fencesByDefault: runtime.configuration.settings.fencing) {
            runtime.warnOnce(
                of: .ignoredOption(option),
                "a .reentrant call uses the outer call's lease, so its \(option) has no effect; set \(option) in the outer call",
                about: request.resource)
        }
    }

    /// The names of the options in which `request` asks for more than the lease of `scope` gives.
    private static func unmetOptions(of request: LockRequest, inside scope: HeldScope, fencesByDefault: Bool) -> [String] {
        let inner = request.options
        let outer = scope.options
        let lease = scope.lease
        var names: [String] = []
        if request.mode == .exclusive, inner.fencing ?? fencesByDefault, lease.fencingToken == 0 { names.append("fencing") }
        if inner.extendsItself, !outer.extendsItself, lease.parts.isEmpty { names.append("extendsItself") }
        if let atLeast = inner.atLeast, atLeast > outer.atLeast ?? .zero { names.append("atLeast") }
        if let limit = inner.maximumHold, outer.maximumHold.map({ $0 > limit }) ?? true { names.append("maximumHold") }
        if let margin = inner.safetyMargin, margin > outer.safetyMargin ?? lease.record.ttl.duration / 10 { names.append("safetyMargin") }
        return names
    }
}
