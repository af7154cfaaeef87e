import CommandOutput
import Redlock

/// Stores the cooldown of `--at-least` and `--once-per` if the release could not, as during an outage.
extension RunSession {
    /// How long to keep trying to store a cooldown. Whoever has asked this process to end does not want to wait.
    var waitToStoreCooldown: Duration { request.leavesCooldown && !machine.isAskedToEnd ? request.waitToStoreCooldown : .zero }

    /// Stores the cooldown that the release has not stored, and says so if that fails. The exit status stays the command's.
    func storeCooldown(of lease: Lease) async {
        guard lease.hasUnconfirmedCooldown else { return }
        let limit = waitToStoreCooldown
        if !request.command.quiet, limit > .zero, redlock.outage != nil {
            RunMessages.log(
                "the command has ended, but too few nodes vote; trying for \(limit.text) to store the cooldown of \(request.name)")
        }
        do {
            try await lease.storeCooldown(within: limit)
        } catch {
            // Another run has left a cooldown of its own.
            if case .cooldown? = error.cause { return }
            let reason = error.code == .cancelled ? "a signal has ended the wait for the nodes" : error.message
            RunMessages.log("the cooldown of \(request.name) may not be stored, so another machine may run the command again: \(reason)")
        }
    }
}
