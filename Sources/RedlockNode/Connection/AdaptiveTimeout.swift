import RedlockCore

/// Stretches a node's timeouts while the node is slow. A pure value.
///
/// A new connection costs both sides more than a reply does. Clients that give up too soon therefore keep a busy node
/// busy, or their own machine, even after the cause is over. Each timeout that was too short doubles the next ones, and
/// every ten seconds without such a timeout halve them again.
struct AdaptiveTimeout: Sendable {
    /// Timeouts grow to at most 32 times their length. Those that outlast `decayInterval` shrink while they run.
    private static let maxDoublings = 5
    /// How long a doubling stays in effect.
    private static let decayInterval = Nanoseconds.seconds(10)

    /// How often the timeouts were doubled, as of `lastDoubledAt`.
    private var doublings = 0
    private var lastDoubledAt = Instant(nanoseconds: 0)

    /// The factor by which the node's timeouts are stretched: a power of two from 1 to 32.
    func factor(at now: Instant) -> Int64 { Int64(1) << Int64(doublings(at: now)) }

    /// Doubles the timeouts, because a reply or a handshake took longer than its timeout.
    mutating func timeoutWasTooShort(at now: Instant) {
        doublings = min(doublings(at: now) + 1, Self.maxDoublings)
        lastDoubledAt = now
    }

    private func doublings(at now: Instant) -> Int {
        let halvings = Int(clamping: max(now - lastDoubledAt, .zero).count / Self.decayInterval.count)
        return max(doublings - halvings, 0)
    }
}
