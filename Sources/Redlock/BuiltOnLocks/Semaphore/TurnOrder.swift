import RedlockCore

/// Decides which of a client's calls may take a free permit, from what the client knows of the `Turnstile`. Pure.
///
/// The turnstile passes only one call in two round trips. If every call needed a turn, a backlog could grow for ever while
/// most permits are free. So use comes before order: a few free permits are left to the next turns, and any call may take
/// the others, which are *spare*. The calls at the turnstile lose no time by that, and so cannot starve.
struct TurnOrder {
    /// What a *check*, which is a read of the turnstile's keys, has found.
    enum Finding {
        case nobodyWaits, othersWait
        /// The client may not use the turnstile, so its calls keep no order with those of other clients.
        case denied
    }

    enum Standing {
        case mayTake
        /// Probably nobody waits, but only a check can tell.
        case unchecked
        case behindOthers
    }

    /// What the head of the client's queue does if it cannot take a permit at once.
    enum Step { case look, check, enqueue, sleep }

    /// A check also speaks for calls that begin this much later, so that a loop over free permits rarely needs one.
    private static let checkReach = Nanoseconds.milliseconds(5)
    private static let findingLifetime = Nanoseconds.milliseconds(100)
    /// How many free permits are left to the next turns, while the turnstile keeps up and while it is congested.
    private static let permitsForNextTurns = (usually: 3, ifCongested: 1)
    /// The turnstile counts as congested if the client's latest turn came later than this.
    private static let longestUsualWait = Nanoseconds.milliseconds(100)

    /// The result of the latest check that a quorum has answered.
    private(set) var finding: Finding?
    private var lastCheck = (startedAt: Instant.distantPast, expiresAt: Instant.distantPast)
    /// The calls that joined the `PermitQueue` up to this time have *passed*: their turn has come.
    private var passedThrough: PermitQueue.LogicalTime = 0
    private var isCongested = false
    /// Whether the call whose turn it is has requested a permit, so that the turnstile can go to the next one.
    var isTurnOver = false
    /// Whether one of the client's calls waits for the turnstile.
    var isEnqueued = false
    /// Whether the client holds the turnstile.
    var isHeld = false

    var isUsable: Bool { finding == .nobodyWaits || finding == .othersWait }

    func isSpare(oneOf freePermits: Int) -> Bool {
        freePermits > (isCongested ? Self.permitsForNextTurns.ifCongested : Self.permitsForNextTurns.usually)
    }

    /// - Parameter result: nil if no quorum has answered. Calls then go ahead, because order must not cost them a permit.
    mutating func record(_ result: Finding?, ofCheckAt startedAt: Instant, now: Instant) {
        guard startedAt >= lastCheck.startedAt else { return }
        lastCheck = (startedAt, now + Self.findingLifetime)
        finding = result ?? (isUsable ? .nobodyWaits : finding)
    }

    mutating func beginTurn(of waiter: PermitWaiter, at now: Instant) {
        passedThrough = max(passedThrough, waiter.joinedAt)
        isCongested = now - waiter.startedAt > Self.longestUsualWait
        isTurnOver = false
    }

    /// - Parameter freePermits: how many permits are free by a survey that is younger than the call.
    func standing(of waiter: PermitWaiter, freePermits: Int, at now: Instant) -> Standing {
        if finding == .denied || hasPassed(waiter) || isSpare(oneOf: freePermits) { return .mayTake }
        if isEnqueued { return .behindOthers }
        guard finding == .othersWait else { return isAheadOfOthers(waiter, at: now) ? .mayTake : .unchecked }
        return isHeld || now < lastCheck.expiresAt ? .behindOthers : .unchecked
    }

    /// - Parameter isOldest: false while an older call's request is in flight. That call may yet be refused, and must not
    ///   end up behind this one.
    func step(of head: PermitWaiter, isOldest: Bool, at now: Instant) -> Step {
        guard isOldest else { return isHeld && isTurnOver && finding == .othersWait && !hasPassed(head) ? .enqueue : .sleep }
        guard isUsable else { return .look }
        // A call that was refused after its turn cannot get ahead of a younger one in the turnstile's queue.
        if isEnqueued { return hasPassed(head) ? .look : .sleep }
        guard isHeld else { return .enqueue }
        if hasPassed(head) || isAheadOfOthers(head, at: now) { return .look }
        return finding == .othersWait ? .enqueue : .check
    }

    private func hasPassed(_ waiter: PermitWaiter) -> Bool { waiter.joinedAt <= passedThrough }

    /// Whether no other client was waiting when the call had begun.
    private func isAheadOfOthers(_ waiter: PermitWaiter, at now: Instant) -> Bool {
        finding == .nobodyWaits && now < lastCheck.expiresAt && waiter.startedAt <= lastCheck.startedAt + Self.checkReach
    }
}
