/// Restoring the key of a held lease on nodes that lack it (Protocol.md#lost-keys).
///
/// A lease on a bare quorum is lost with the next node failure. So when a node returns, or reports that it has no key,
/// the lease sends an extension early, which stores the key there. `KeyContinuity` decides whether that is safe.
extension LeaseMachine {
    /// How soon a held lease stores its key on a node that lacks it, because the node was not asked for the lock,
    /// or a waiting client briefly had the lock there.
    static let restoreDelay = Nanoseconds.milliseconds(500)

    /// Plans to restore the key because a node has returned, and may have forgotten the key or let it expire.
    mutating func planRestore(at instant: Instant) {
        guard parameters.restores, case .held(var holding) = state, !holding.isToldToStop else { return }
        holding.restoreAt = min(holding.restoreAt, instant)
        state = .held(holding)
    }

    /// Whether the lease is held, and an earlier vote of `node` covers the present, so that no other client has its vote (C23b).
    package func isCovered(by node: NodeID) -> Bool {
        guard case .held(let holding) = state else { return false }
        return holding.continuity.storing.contains(node)
    }

    /// Whether the lease is held, and a lost key still leaves open whether another client has held the lock (C20).
    package var isInDoubt: Bool { if case .held(let holding) = state { holding.continuity.isInDoubt } else { false } }

    /// Records what a vote says about the lease's key on that node, even if the vote's round is already decided.
    func trackKey(after vote: Vote, of node: NodeID, in round: RoundID, _ holding: inout Holding, at now: Instant) {
        switch vote {
        case .granted:
            holding.continuity.recordKey(on: node, in: round)
        case .restored, .refused:
            let raisesDoubt = holding.continuity.recordLostKey(on: node, in: round, isRoundOpen: holding.pending != nil, at: now)
            if vote == .restored { holding.continuity.recordKey(on: node, in: round) }
            guard !holding.isToldToStop else { return }
            if raisesDoubt {
                // Only another round can settle whether somebody else has held the lock, so it begins at once.
                holding.restoreAt = now
            } else if vote == .refused, parameters.restores {
                holding.restoreAt = min(holding.restoreAt, now + Self.restoreDelay)
            }
        case .ignored:
            holding.continuity.recordQuarantine(of: node, in: round)
        case .unknown:
            holding.continuity.forget(node)
        case .failed, .found:
            break
        }
    }

    /// Records a node's vote that arrived after the other votes had decided the request. For a held lease, the vote
    /// must be a grant.
    ///
    /// Every round has such votes, from the nodes beyond the quorum, so the driver may call this instead of the slower
    /// `handle`.
    package mutating func recordLateVote(_ vote: Vote, of node: NodeID, in round: RoundID) {
        switch state {
        case .held(var holding):
            holding.continuity.recordKey(on: node, in: round)
            state = .held(holding)
        case .raising(var attempt, let raise) where attempt.round.id == round:
            attempt.round.record(vote, from: node)
            state = .raising(attempt, raise)
        case .probingHolders, .backingOff, .queuedAtNodes:
            noteForTieBreak(vote, of: node)
        default:
            break
        }
    }
}
