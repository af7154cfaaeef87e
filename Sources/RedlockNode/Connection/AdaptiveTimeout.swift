import RedlockCore

/// How slow a node was lately, or this process. Pure.
///
/// A new connection costs both sides more than an answer does. So clients that give up too soon keep a busy node busy, or their own machine,
/// even after the cause is over. Each limit that was too short doubles the next ones, and ten seconds without that halve them again.
struct AdaptiveTimeout: Sendable {
    /// 32 times as long: half of an ordinary quarantine.
    private static let mostDoublings = 5
    private static let memory = Nanoseconds.seconds(10)

    private var (doublings, learnedAt) = (0, Instant(nanoseconds: 0))

    /// By how much all limits are longer.
    func factor(at now: Instant) -> Int64 { Int64(1) << Int64(doublings(at: now)) }

    private func doublings(at now: Instant) -> Int {
        max(doublings - Int(clamping: max(now - learnedAt, .zero).count / Self.memory.count), 0)
    }

    /// The answer came after the limit, or not yet.
    mutating func limitWasTooShort(at now: Instant) {
        (doublings, learnedAt) = (min(doublings(at: now) + 1, Self.mostDoublings), now)
    }

    /// Timers of a process that is not hindered are more exact.
    private static let noticeable = Nanoseconds.milliseconds(100)
    private var late: (by: Nanoseconds, at: Instant)?

    /// A timer ran. Returns whether it was so late that nobody but this process is to blame.
    mutating func ran(late span: Nanoseconds, at now: Instant) -> Bool {
        guard span > Self.noticeable else { return false }
        late = (max(span, lateness(at: now)), now)
        return true
    }

    /// How late this process ran in the last seconds; zero if it was punctual.
    func lateness(at now: Instant) -> Nanoseconds {
        guard let late, now - late.at < Self.memory else { return .zero }
        return late.by
    }
}
