/// The safety invariants of a lease, checked after every transition, in release builds too.
///
/// No node, network or clock can make them fail. If one does, this target has a bug, and going on could tell a client that it holds
/// a lock that it does not hold.
extension LeaseMachine {
    /// The parts of the state that the invariants compare before and after each event, so that the whole state is not
    /// copied twice for each vote.
    struct Summary {
        enum Kind { case idle, voting, queuedAtNodes, raising, probingHolders, backingOff, queuedLocally, held, ended }

        var kind: Kind
        var token = LockToken(high: 0, low: 0)
        var fence: UInt64 = 0
        var validUntil = Instant.distantFuture
        var mayHold = NodeSet.empty
        var isToldToStop = false
        var end: End?

        /// Whether the state has an attempt whose votes are being counted.
        var isAttempt: Bool { [.voting, .queuedAtNodes, .raising].contains(kind) }
    }

    func checkInvariants(
        before old: Summary, after new: Summary, of event: LeaseEvent, now: Instant, newEffects: ArraySlice<LeaseEffect>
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
        case (.voting, .held), (.queuedAtNodes, .held), (.raising, .held):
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
        checkRolledBack(before: old, after: new, of: event, newEffects: newEffects)
    }

    /// Checks that a lease that abandons a token also releases it. Otherwise, its keys would block others until their ttl ends.
    private func checkRolledBack(before old: Summary, after new: Summary, of event: LeaseEvent, newEffects: ArraySlice<LeaseEffect>) {
        guard [.ended, .probingHolders, .backingOff, .queuedLocally].contains(new.kind) else { return }
        if case .dropped = event { return }
        var mayHold = old.mayHold
        // A node that has just refused the attempt stores nothing of ours, unless it has put the token into its wait queue.
        if old.kind != .queuedAtNodes, case .voted(let node, .refused, _) = event { mayHold.remove(node) }
        guard old.kind == .held || (old.isAttempt && !mayHold.isEmpty) else { return }
        let token = old.token
        let released = newEffects.contains { if case .release(token, _, _) = $0 { true } else { false } }
        precondition(released, "keys were left behind without a release")
    }

    /// Inlined, like `status`, because a call would copy the whole machine for each event.
    @inline(__always) var summary: Summary {
        func summarize(_ kind: Summary.Kind, _ attempt: Attempt) -> Summary {
            Summary(kind: kind, token: attempt.token, validUntil: attempt.validUntil, mayHold: attempt.round.mayHold)
        }
        return switch state {
        case .idle: Summary(kind: .idle)
        case .voting(let attempt): summarize(.voting, attempt)
        case .raising(let attempt, _): summarize(.raising, attempt)
        case .probingHolders: Summary(kind: .probingHolders)
        case .backingOff: Summary(kind: .backingOff)
        case .queuedLocally: Summary(kind: .queuedLocally)
        case .queuedAtNodes(let entry): summarize(.queuedAtNodes, entry.attempt)
        case .held(let holding):
            Summary(
                kind: .held, token: holding.token, fence: holding.fence, validUntil: holding.validUntil, mayHold: holding.mayHold,
                isToldToStop: holding.isToldToStop)
        case .ended(let end): Summary(kind: .ended, end: end)
        }
    }
}
