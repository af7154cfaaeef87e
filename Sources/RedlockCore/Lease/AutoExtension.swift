/// The schedule by which a lease extends itself.
package struct AutoExtension: Hashable, Sendable {
    /// The shortest time between two extension rounds, so that a very short lease does not extend in a busy loop.
    static let shortestInterval = Nanoseconds.milliseconds(5)

    /// How long after the grant the last extension may begin; nil for no limit.
    package var maximumHold: Nanoseconds?

    package init(maximumHold: Nanoseconds? = nil) { self.maximumHold = maximumHold }

    /// The time from one extension to the next: a third of the ttl, less up to a tenth of that.
    ///
    /// The random part spreads the extensions of leases that were acquired together.
    package func interval(ttl: Nanoseconds, random: UInt64) -> Nanoseconds {
        ttl / 3 - (ttl / 30).randomPart(using: random)
    }

    /// Rounds the planned time of an extension down to a multiple of ttl/512, so that leases that are due at about
    /// the same time are extended in one batch.
    package func aligned(_ instant: Instant, ttl: Nanoseconds) -> Instant {
        instant - Nanoseconds(instant.nanoseconds % max(ttl.count / 512, 1))
    }

    /// The backoff after a failed extension: random, at least ttl/64, with an upper bound that doubles up to ttl/8.
    ///
    /// - Parameters:
    ///   - timeLeft: the time until the holder must stop. The backoff is cut so that one more round fits in before.
    ///   - timeForRound: how much time that round is given.
    package func backoff(
        ttl: Nanoseconds, failures: Int, within timeLeft: Nanoseconds, chance timeForRound: Nanoseconds, random: UInt64
    ) -> Nanoseconds {
        let floor = max(ttl / 64, Self.shortestInterval)
        let ceiling = max(min(floor.doubled(times: min(failures, 20)), ttl / 8), floor)
        let backoff = floor + (ceiling - floor).randomPart(using: random)
        return max(min(backoff, timeLeft - timeForRound), floor)
    }
}
