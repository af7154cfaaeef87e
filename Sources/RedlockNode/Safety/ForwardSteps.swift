import RedlockCore

/// The recent forward steps of a server's clock, and what they mean for new locks (Protocol.md#clock-steps).
///
/// A step of s makes every key that the server has at that moment expire s early, so another client may rely on a lock for s after the
/// server gives it away. Until all those leases are over, a grant counts only s after it arrives (C4). If the steps add up to more than
/// `longestDelay`, the server is quarantined instead. Steps back are not recorded, because they restore no key (C4c).
struct ForwardSteps: Sendable {
    /// Covers the pause of a virtual machine that migrates, which looks to its clients like a step of every node.
    static let longestDelay = Nanoseconds.seconds(2)

    /// Each step, and when the last lease is over that it can have cut short.
    private var steps: [(size: Nanoseconds, mattersUntil: Instant)] = []
    private(set) var quarantineEnd = Instant.distantPast

    mutating func record(_ size: Nanoseconds, at now: Instant, mattersUntil end: Instant) {
        steps.removeAll { $0.mattersUntil <= now }
        steps.append((size, end))
        guard grantDelay(at: now) > Self.longestDelay else { return }
        quarantineEnd = max(quarantineEnd, end)
        steps = []
    }

    /// How long a grant that arrives now must wait before it counts.
    func grantDelay(at now: Instant) -> Nanoseconds {
        steps.reduce(.zero) { sum, step in now < step.mattersUntil ? sum + step.size : sum }
    }
}
