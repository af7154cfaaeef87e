package import NIOCore
package import RedlockCore

/// Knows when an event loop did not run in time, so that neither a timeout nor a lost lease is blamed on the nodes.
///
/// The process may have been starved or stopped, its machine suspended, or the event loop blocked. A coordinator shares
/// one monitor with all of its connections. Confined to their event loop.
package final class LatenessMonitor: @unchecked Sendable {
    /// A delay up to this is ordinary scheduling.
    private static let tolerance = Nanoseconds.milliseconds(100)
    /// How long a late timer is remembered.
    private static let memory = Nanoseconds.seconds(10)

    private let eventLoop: any EventLoop
    /// The longest delay among the recent late timers, and when the last of them fired.
    private var lateTimer: (by: Nanoseconds, at: Instant)?
    private var lastRunAt: Instant?
    /// The latest time span between two runs that is longer than `tolerance`.
    private var latestGap: Range<Instant>?

    package init(on eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    // MARK: Timers

    /// Records that a timer has fired, and returns whether it was late. Replies may then be waiting unread.
    package func recordTimer(dueAt: Instant, at now: Instant) -> Bool {
        eventLoop.assertInEventLoop()
        let delay = now - dueAt
        guard delay > Self.tolerance else { return false }
        lateTimer = (by: max(delay, recentLateness(at: now)), at: now)
        return true
    }

    /// How late the recent timers were; zero if all were punctual.
    package func recentLateness(at now: Instant) -> Nanoseconds {
        eventLoop.assertInEventLoop()
        guard let lateTimer, now - lateTimer.at < Self.memory else { return .zero }
        return lateTimer.by
    }

    // MARK: Lost leases

    /// Records that the event loop is running, which dates the start of a later standstill.
    package func recordRun(at now: Instant) {
        eventLoop.assertInEventLoop()
        if let lastRunAt, now - lastRunAt > Self.tolerance { latestGap = lastRunAt..<now }
        lastRunAt = now
    }

    /// The length of the standstill that made a lease miss `deadline`; nil if none explains that.
    ///
    /// An idle event loop has gaps too, but its timer would have fired at the deadline. So a gap counts only if it lasted
    /// well beyond the deadline, and for longer than the interval between two extensions.
    package func standstill(over deadline: Instant, ttl: Nanoseconds, at now: Instant) -> Nanoseconds? {
        eventLoop.assertInEventLoop()
        let currentGap = lastRunAt.map { $0..<max($0, now) }
        for case let gap? in [currentGap, latestGap] where gap.contains(deadline) {
            let length = gap.upperBound - gap.lowerBound
            if length > ttl / 3, gap.upperBound - deadline > ttl / 20 { return length }
        }
        return nil
    }
}
