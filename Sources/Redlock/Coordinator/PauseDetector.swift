import RedlockCore

/// Detects that the event loop did not run for a while, so that a lost lease is blamed on that and not on the nodes.
///
/// The process may have been stopped, its machine suspended, or the event loop blocked.
struct PauseDetector {
    /// The shortest time without any activity of the coordinator that is remembered as a possible pause of the
    /// process.
    private static let shortestGap = Nanoseconds.milliseconds(100)

    private var lastTickAt: Instant?
    /// The latest period in which the coordinator did nothing for longer than `shortestGap`, so that the process
    /// may have been paused.
    private var latestGap: Range<Instant>?

    mutating func recordTick(at now: Instant) {
        if let lastTickAt, now - lastTickAt > Self.shortestGap { latestGap = lastTickAt..<now }
        lastTickAt = now
    }

    /// The length of the pause that made a lease miss `deadline`; nil if no pause explains that.
    ///
    /// An idle event loop has gaps too, but its timer would have fired at the deadline. So a gap counts as a pause only if
    /// it lasted well beyond the deadline, and for longer than the interval between two extensions.
    func pause(over deadline: Instant, ttl: Nanoseconds, at now: Instant) -> Nanoseconds? {
        let currentGap = lastTickAt.map { $0..<max($0, now) }
        for case let gap? in [currentGap, latestGap] where gap.contains(deadline) {
            let length = gap.upperBound - gap.lowerBound
            if length > ttl / 3, gap.upperBound - deadline > ttl / 20 { return length }
        }
        return nil
    }
}
