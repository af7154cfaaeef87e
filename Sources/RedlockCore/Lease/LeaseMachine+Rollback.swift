/// Rolling back a partial acquisition (Protocol.md#client-states).
///
/// An attempt that fails or is cancelled may have left its key on some nodes, where it would block other clients until
/// its ttl ends. So its token is released on every node that may store it. That includes nodes whose answer never came,
/// because a request can be executed after the client has stopped waiting for it. A release compares the token, so it
/// can never delete another attempt's key. `PendingRelease` tracks the release until each node has confirmed it.
extension LeaseMachine {
    /// The extra time for which an unconfirmed release is resent, in case its node was frozen. A node that resumes
    /// executes its old lock requests, and the ttl of their keys begins only then.
    private static let longestNodeFreeze = Nanoseconds.seconds(60)

    /// Releases an attempt's token.
    ///
    /// - Parameter nodes: where to release it; by default, on every node that may store it.
    mutating func rollBack(_ attempt: Attempt, from nodes: NodeSet? = nil, _ step: inout Step) {
        let nodes = nodes ?? attempt.round.mayHold
        guard !nodes.isEmpty else { return }
        step.effects.append(.release(token: attempt.token, to: nodes, until: releaseDeadline(ttl: parameters.ttl, at: step.now)))
    }

    /// Ends the wait for a lock, and rolls back the attempt in flight. A lock that is already held stays held.
    mutating func cancel(_ step: inout Step) {
        switch state {
        case .idle, .probingHolders, .backingOff, .queuedLocally:
            end(.cancelled, &step)
        case .queuedAtNodes(let entry):
            rollBack(entry.attempt, &step)
            end(.cancelled, &step)
        case .voting(let attempt), .raising(let attempt, _):
            rollBack(attempt, &step)
            lastTally = attempt.round
            end(.cancelled, &step)
        case .held, .ended:
            break
        }
    }

    /// When to stop resending a release to a node that has not confirmed it, because the key has expired there by then.
    package func releaseDeadline(ttl: Nanoseconds, at now: Instant) -> Instant {
        now + ttl + parameters.drift.divergence(over: ttl) + Self.longestNodeFreeze
    }
}
