import RedlockCore

/// Stretches a node's timeouts while the node is slow, and remembers how late this process runs. A pure value.
///
/// A new connection costs both sides more than a reply does. Clients that give up too soon therefore keep a busy node
/// busy, or their own machine, even after the cause is over. Each timeout that was too short doubles the next ones, and
/// every ten seconds without such a timeout halve them again.
struct AdaptiveTimeout: Sendable {
    /// Timeouts grow to at most 32 times their length, which for connecting is half of an ordinary quarantine.
    private static let maxDoublings = 5
    /// How long a doubling of the node's timeouts stays in effect, and how long a timer that fired late is
    /// remembered.
    private static let decayInterval = Nanoseconds.seconds(10)
    /// A timer that is later than this shows that the process is starved or was paused.
    private static let significantLateness = Nanoseconds.milliseconds(100)

    /// How often the timeouts were doubled, as of `lastDoubledAt`.
    private var doublings = 0
    private var lastDoubledAt = Instant(nanoseconds: 0)
    /// The longest delay among this process's recent late timers, and when the last of them fired.
    private var lateTimer: (by: Nanoseconds, at: Instant)?

    /// The factor by which the node's timeouts are stretched: a power of two from 1 to 32.
    func factor(at now: Instant) -> Int64 { Int64(1) << Int64(doublings(at: now)) }

    /// Doubles the timeouts, because a reply or a handshake took longer than its timeout.
    mutating func timeoutWasTooShort(at now: Instant) {
        doublings = min(doublings(at: now) + 1, Self.maxDoublings)
        lastDoubledAt = now
    }

    /// Records that a timer ran, and returns whether it was so late that this process, not the node, caused the delay.
    mutating func recordTimer(lateBy delay: Nanoseconds, at now: Instant) -> Bool {
        guard delay > Self.significantLateness else { return false }
        lateTimer = (by: max(delay, lateness(at: now)), at: now)
        return true
    }

    /// How late this process has recently run its timers; zero if they were punctual for ten seconds.
    func lateness(at now: Instant) -> Nanoseconds {
        guard let lateTimer, now - lateTimer.at < Self.decayInterval else { return .zero }
        return lateTimer.by
    }

    private func doublings(at now: Instant) -> Int {
        let halvings = Int(clamping: max(now - lastDoubledAt, .zero).count / Self.decayInterval.count)
        return max(doublings - halvings, 0)
    }
}
