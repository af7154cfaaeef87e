/// Checks that must hold after every step, in release builds too.
///
/// No node, network or clock can make them fail. If one does, this target has a bug, and going on could tell a client that it holds
/// a lock that it does not hold.
extension LeaseMachine {
    /// The parts of a state that the checks compare. Copying the whole state twice for each vote took a tenth of a lane's time.
    struct Mark {
        enum Kind { case idle, voting, inLine, raising, looking, backingOff, queued, held, ended }

        var kind: Kind
        var token = LockToken(high: 0, low: 0)
        var fence: UInt64 = 0
        var validUntil = Instant.distantFuture
        var mayHold = NodeSet.empty
        var isToldToStop = false
        var end: End?

        /// An attempt whose votes are counted, in either round.
        var isAttempt: Bool { [.voting, .inLine, .raising].contains(kind) }
    }

    func checkInvariants(
        before old: Mark, after new: Mark, of event: LeaseEvent, now: Instant, newEffects: ArraySlice<LeaseEffect>
    ) {
        switch (old.kind, new.kind) {
        case (.ended, _):
            precondition(new.end == old.end, "an ended lease changed its state")
        case (.held, .held):
            precondition(new.validUntil >= old.validUntil, "an extension shortened the lease")
            precondition(new.validUntil == old.validUntil || now < old.validUntil, "an extension was accepted after the old validity")
            precondition(new.token == old.token && new.fence >= old.fence, "a held lease changed its token")
            precondition(new.isToldToStop || !old.isToldToStop, "a holder was told to stop and then to go on")
            precondition(old.mayHold.isSubset(of: new.mayHold), "a node that may hold the key was forgotten")
        case (.voting, .held), (.inLine, .held), (.raising, .held):
            precondition(now < old.validUntil && new.validUntil == old.validUntil, "a lease was granted past its validity")
            precondition((lastTally?.granted.count ?? 0) >= parameters.quorum.needed, "a lease was granted without a quorum")
            precondition(!parameters.fencing || new.fence > 0, "a fenced lease was granted without a fencing token")
        case (_, .held):
            preconditionFailure("a lease was granted without a vote")
        case (.voting, .voting):
            precondition(old.token == new.token, "two attempts shared their votes")
        default:
            break
        }
        precondition(new.kind != .held || now < new.validUntil, "a lease past its validity is still held")
        checkTakenBack(before: old, after: new, of: event, newEffects: newEffects)
    }

    /// Without a release, the key would block other clients until its ttl ends.
    private func checkTakenBack(before old: Mark, after new: Mark, of event: LeaseEvent, newEffects: ArraySlice<LeaseEffect>) {
        guard [.ended, .looking, .backingOff, .queued].contains(new.kind) else { return }
        var left = old.mayHold
        // Because of this event, the node stores nothing of ours.
        if old.kind != .inLine, case .voted(let node, .refused, _) = event { left.remove(node) }
        guard old.kind == .held || old.isAttempt && !left.isEmpty else { return }
        let token = old.token
        let released = newEffects.contains { if case .release(token, _, _) = $0 { true } else { false } }
        precondition(released, "keys were left behind without a release")
    }
}

extension LeaseMachine.State {
    var mark: LeaseMachine.Mark {
        func mark(_ kind: LeaseMachine.Mark.Kind, _ attempt: LeaseMachine.Attempt) -> LeaseMachine.Mark {
            LeaseMachine.Mark(kind: kind, token: attempt.token, validUntil: attempt.validUntil, mayHold: attempt.round.mayHold)
        }
        return switch self {
        case .idle: LeaseMachine.Mark(kind: .idle)
        case .voting(let attempt): mark(.voting, attempt)
        case .raising(let attempt, _): mark(.raising, attempt)
        case .probingHolders: LeaseMachine.Mark(kind: .looking)
        case .backingOff: LeaseMachine.Mark(kind: .backingOff)
        case .queuedLocally: LeaseMachine.Mark(kind: .queued)
        case .queuedAtNodes(let place): mark(.inLine, place.attempt)
        case .held(let holding):
            LeaseMachine.Mark(
                kind: .held, token: holding.token, fence: holding.fence, validUntil: holding.validUntil, mayHold: holding.mayHold,
                isToldToStop: holding.isToldToStop)
        case .ended(let end): LeaseMachine.Mark(kind: .ended, end: end)
        }
    }
}
