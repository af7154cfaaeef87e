import Logging
import RedlockCore
import RedlockNode

/// Reports cooldowns: to a call that one has refused, and to the log if one is missing or lasts too long.
extension CoordinatorState {
    /// The `contended` error of a call whose lock is in its cooldown.
    func refusal(of record: LeaseRecord, by cooldown: Cooldown, at now: Instant) -> RedlockError {
        let remaining = Nanoseconds.milliseconds(cooldown.endsAtMs - nodeTimeMs(of: now, at: now))
        let summary = cooldown.summary(remaining: remaining > .zero ? remaining : nil, escape: NodeFault.safe)
        // `tryAcquire` and `withLockIfAvailable` only return nil, so the log is the only sign.
        if cooldown.isOverlong(remaining: remaining) {
            logger.log(.warning, "a lock is blocked by a cooldown from a wrong clock", resource: record.resource, reason: summary)
        }
        let wording: ErrorWording = "\(.lockName) \(summary)"
        return nodeGroup.errors.error(.contended, record, wording: wording.blaming(.cooldown(grantedAtMs: cooldown.grantedAtMs)), at: now)
    }

    /// Warns if a lease's last pending release has just ended without storing its cooldown on a quorum.
    func warnIfCooldownIsMissing(of record: LeaseRecord, at now: Instant) {
        guard record.phase == .released, record.loopState.releases.isEmpty, !record.loopState.isUnused else { return }
        guard record.hasUnconfirmedCooldown(at: now) else { return }
        logger.log(
            .warning, "too few nodes have confirmed a lock's cooldown; another client may acquire the lock before atLeast has passed",
            resource: record.resource)
    }
}

extension LeaseRecord {
    /// Whether the lease has ended within its `atLeast`, and too few nodes have confirmed its cooldown. A reader leaves none.
    func hasUnconfirmedCooldown(at now: Instant) -> Bool {
        guard let cooldown, phase == .released || phase == .lost, !isShared else { return false }
        return cooldown.isUnconfirmed(by: coordinator.configuration.quorum, at: now)
    }
}
