import RedlockCore

/// The delay before the next connection to a node. It grows with every connection that fails or ends early.
struct ReconnectBackoff {
    private let schedule: RetrySchedule
    private var jitter: Jitter
    private var consecutiveFailures = 0
    /// When the last connection finished its handshake.
    private var connectedAt = Instant(nanoseconds: .max)

    init(_ schedule: RetrySchedule, seed: UInt64) {
        self.schedule = schedule
        jitter = Jitter(seed: seed)
    }

    mutating func connectionEstablished(at now: Instant) {
        connectedAt = now
    }

    /// Resets the backoff if the lost connection lasted as long as the longest delay. A handshake alone does not reset
    /// it, because a proxy or a server may accept every connection and close it at once.
    mutating func connectionLost(at now: Instant) {
        if now - connectedAt >= schedule.cap { consecutiveFailures = 0 }
    }

    /// Counts a failure, and returns how long to wait before the next connection.
    mutating func nextDelay() -> Nanoseconds {
        consecutiveFailures += 1
        return schedule.steadyDelay(afterFailures: consecutiveFailures, random: jitter.next())
    }
}
