/// What a lease was asked for. Only the ttl may change later, by an extension.
package struct LeaseParameters: Hashable, Sendable {
    /// Whole milliseconds, as Redis counts them.
    package var ttl: Nanoseconds
    package var drift = DriftBound()
    /// How long one round may take; never more than the validity that it asks for.
    package var attemptTimeout: Nanoseconds
    package var retry = RetrySchedule()
    /// How long before the end of validity the holder is told to stop.
    package var safetyMargin = Nanoseconds.zero
    /// When to stop trying; nil for a single attempt.
    package var giveUpAt: Instant?
    /// How long to go on while too few nodes can vote. That time then does not count as waiting. Nil if an outage is a part of the wait.
    package var waitingForNodes: Nanoseconds?
    /// Whether a lock that somebody else holds is waited for. If not, only attempts whose connections broke are repeated.
    package var waits = true
    /// Whether a refused lease stands in line. If not, it tries again after random waits.
    package var queues = false
    /// Whether nodes store a key again that they have lost. They need a script for that.
    package var restores = true
    /// How often a place in line is taken anew at the latest, so that the nodes believe that the client is still there.
    package var renewal = Nanoseconds.milliseconds(500)
    package var quorum: Quorum
    /// How the lease extends itself; nil if the caller extends it.
    package var autoExtension: AutoExtension?
    /// Whether grants carry a fencing token (Protocol.md#fencing-tokens).
    package var fencing = false

    package init(quorum: Quorum, ttl: Nanoseconds, attemptTimeout: Nanoseconds) {
        (self.quorum, self.ttl, self.attemptTimeout) = (quorum, ttl, attemptTimeout)
    }

    /// When an attempt must end because the wait for the lock does; nil if only its own time limits it.
    ///
    /// The first attempt may take one attempt timeout longer, so that a caller can take a lock without waiting.
    func latestEnd(ofAttempt number: Int) -> Instant? {
        if number > 1 { return giveUpAt }
        return waits ? giveUpAt.map { $0 + attemptTimeout } : nil
    }
}

package struct AutoExtension: Hashable, Sendable {
    /// No extension begins later than this after the grant; nil if there is no limit.
    package var maximumHold: Nanoseconds?

    package init(maximumHold: Nanoseconds? = nil) { self.maximumHold = maximumHold }

    /// The time from one extension to the next: a third of the ttl, or up to a tenth of that less. The random part spreads leases
    /// that were taken together.
    package func interval(ttl: Nanoseconds, random: UInt64) -> Nanoseconds {
        ttl / 3 - spread(ttl / 30, random)
    }

    /// The last multiple of ttl/512 before `instant`. So leases that are due at about the same time are extended in one batch.
    package func inStep(_ instant: Instant, ttl: Nanoseconds) -> Instant {
        instant - Nanoseconds(instant.nanoseconds % max(ttl.count / 512, 1))
    }

    /// The wait after a failed extension: from ttl/64 to ttl/8, doubling, and at least 5 ms.
    ///
    /// - Parameters:
    ///   - left: the time until the holder is told to stop. The wait is cut so that one more try can succeed before.
    ///   - chance: how long that try needs.
    package func backoff(
        ttl: Nanoseconds, failures: Int, within left: Nanoseconds, chance: Nanoseconds, random: UInt64
    ) -> Nanoseconds {
        let floor = max(ttl / 64, .milliseconds(5))
        let bound = max(min(floor * (Int64(1) << Int64(min(failures, 20))), ttl / 8), floor)
        return max(min(floor + spread(bound - floor, random), left - chance), floor)
    }

    private func spread(_ width: Nanoseconds, _ random: UInt64) -> Nanoseconds {
        Nanoseconds(Int64(random % UInt64(max(width.count, 0) + 1)))
    }
}
