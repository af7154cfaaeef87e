import RedlockCore

/// Notices that this process did not run for a while: it was stopped, its machine was suspended, or somebody blocked the event loop.
struct PauseDetector {
    private var ranAt: Instant?
    private var latest: Range<Instant>?

    /// Called at the end of each tick.
    mutating func ran(at now: Instant) {
        if let ranAt, now - ranAt > .milliseconds(100) { latest = ranAt..<now }
        ranAt = now
    }

    /// How long the process did not run when a lease had to be extended or given up.
    ///
    /// A loop with leases has a timer for that moment. So it runs then, unless it cannot.
    func pause(over deadline: Instant, ttl: Nanoseconds, at now: Instant) -> Nanoseconds? {
        for pause in [ranAt.map { $0..<max($0, now) }, latest].compactMap(\.self) where pause.contains(deadline) {
            let span = pause.upperBound - pause.lowerBound
            if span > Nanoseconds(ttl.count / 3), pause.upperBound - deadline > Nanoseconds(ttl.count / 20) { return span }
        }
        return nil
    }
}
