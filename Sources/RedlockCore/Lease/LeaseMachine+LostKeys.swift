/// A node lost the key of a held lease, or could not be reached (Protocol.md#lost-keys).
extension LeaseMachine {
    /// How soon the key is stored at a node that lacks it, because it was not asked or somebody who waits had the lock there for a moment.
    static let soon = Nanoseconds.milliseconds(500)

    /// A node is back. It may have forgotten the key, or let it expire.
    mutating func plan(toStoreAt instant: Instant) {
        guard parameters.restores, case .held(var holding) = state, !holding.isToldToStop else { return }
        holding.restoreAt = min(holding.restoreAt, instant)
        state = .held(holding)
    }

    /// Notes what an answer says about the key at that node, even if it came after its round was decided.
    func learn(_ vote: Vote, of node: NodeID, in round: RoundID, _ holding: inout Holding, at now: Instant) {
        switch vote {
        case .granted: holding.continuity.keeps(node, in: round)
        case .restored, .refused:
            let isDoubtful = holding.continuity.lost(node, in: round, isUnderWay: holding.pending != nil, at: now)
            if vote == .restored { holding.continuity.keeps(node, in: round) }
            guard !holding.isToldToStop else { return }
            if isDoubtful {
                holding.restoreAt = now
            } else if vote == .refused, parameters.restores {
                holding.restoreAt = min(holding.restoreAt, now + Self.soon)
            }
        case .ignored: holding.continuity.restarted(node, in: round)
        case .unknown: holding.continuity.forget(node)
        case .failed, .found: break
        }
    }

    /// A vote that came after its round was decided. Holders get grants only. This happens all the time, so it must cost little.
    package mutating func learnLate(_ vote: Vote, of node: NodeID, in round: RoundID) {
        switch state {
        case .held(var holding):
            holding.continuity.keeps(node, in: round)
            state = .held(holding)
        case .raising(var attempt, let raise) where attempt.round.id == round:
            attempt.round.record(vote, from: node)
            state = .raising(attempt, raise)
        default: break
        }
    }
}

extension LeaseMachine.Holding {
    /// When the next extension begins.
    var nextRound: Instant { min(extendAt ?? .distantFuture, restoreAt) }
}
