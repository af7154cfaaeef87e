/// Extensions of a held lease, and how it is lost (Protocol.md#client-states).
extension LeaseMachine {
    mutating func requestExtension(to ttl: Nanoseconds, _ step: inout Step) {
        guard let holding = holdingToChange(&step) else { return }
        extend(holding, to: ttl, requested: true, &step)
    }

    /// Stores a larger fencing token on a quorum before the holder gets it, as for a new lease. Validity stays as it is.
    mutating func requestRaise(to fence: UInt64, _ step: inout Step) {
        guard var holding = holdingToChange(&step) else { return }
        let round = openRound(asking: holding.mayHold.intersection(step.availability.reachable))
        let deadline = min(step.now + parameters.attemptTimeout, holding.validUntil)
        let pending = Extension(startedAt: step.now, ttl: .zero, fence: fence, deadline: deadline, requested: true, round: round)
        guard round.outcome == .pending else { return fail(pending, of: holding, &step) }
        holding.pending = pending
        state = .held(holding)
        step.effects.append(.send(pending.request(with: holding.token), to: round.asked, round: round.id))
    }

    /// The lease, if the holder may change it now.
    private func holdingToChange(_ step: inout Step) -> Holding? {
        guard case .held(let holding) = state, !holding.isToldToStop else {
            step.effects.append(.extensionFailed(.notHeld, requested: true))
            return nil
        }
        guard holding.pending == nil else {
            step.effects.append(.extensionFailed(.underWay, requested: true))
            return nil
        }
        return holding
    }

    /// Asks every node, even those that did not grant the lock. A node that lost the key stores it again, for no less than the lease has left.
    private mutating func extend(_ holding: Holding, to ttl: Nanoseconds, requested: Bool, _ step: inout Step) {
        var holding = holding
        let ttlOfRest = parameters.drift.ttl(covering: holding.validUntil - step.now)
        let ttl = max(ttl, min(ttlOfRest, holding.longestTTL))
        let round = openRound(asking: parameters.quorum.everyone.intersection(step.availability.reachable))
        // An answer after the old validity could not be accepted, so there is no need to wait longer.
        let deadline = min(step.now + parameters.attemptTimeout, holding.validUntil)
        let pending = Extension(startedAt: step.now, ttl: ttl, deadline: deadline, requested: requested, round: round)
        holding.restoreAt = .distantFuture
        guard round.outcome == .pending else { return fail(pending, of: holding, &step) }
        // Also where it is refused: the holder then comes first in line there.
        holding.mayHold = holding.mayHold.union(round.asked)
        holding.continuity.begin(round.id, deadline: deadline, validUntil: holding.validUntil)
        holding.pending = pending
        holding.extendAt = nil
        holding.longestTTL = max(holding.longestTTL, ttl)
        state = .held(holding)
        step.effects.append(.send(pending.request(with: holding.token), to: round.asked, round: round.id))
    }

    mutating func decide(_ pending: Extension, of holding: Holding, _ step: inout Step) {
        var holding = holding
        switch pending.round.outcome {
        case .pending where pending.round.isAnswered && !pending.requested:
            // The nodes that refused may be free a moment later, and the missing ones may be silent. Leave time for another round.
            let halfway = step.now + (holding.stopAt - step.now) / 2
            holding.pending?.deadline = min(pending.deadline, halfway)
            state = .held(holding)
        case .pending:
            state = .held(holding)
        case .won where pending.fence > 0:
            holding.fence = pending.fence
            holding.pending = nil
            state = .held(holding)
            step.effects.append(.raised)
        // A node that never had the key refuses to raise its counter. That proves nothing.
        case .lost where pending.fence > 0:
            fail(pending, of: holding, &step)
        case .lost where pending.round.isRefusedByQuorum:
            stopAsTaken(pending, of: holding, &step)
        case .lost where pending.round.mayBeRefusedByQuorum:
            // The extension failed, but the missing answers may prove that the lock is gone.
            state = .held(holding)
        case .lost:
            fail(pending, of: holding, &step)
        case .won where holding.continuity.areDoubted:
            // The missing answers may still prove that nobody else had the lock.
            guard pending.round.outstanding.isEmpty else { return state = .held(holding) }
            stopAsTaken(pending, of: holding, &step)
        case .won:
            // `handle` has made sure that now < the old validUntil. Otherwise, another client could have held the lock in between
            // (C6). The new end is never before the old one (C5).
            let end = parameters.drift.validUntil(start: pending.startedAt, ttl: pending.ttl)
            holding.validUntil = max(holding.validUntil, end)
            holding.stopAt = holding.validUntil - parameters.safetyMargin
            holding.pending = nil
            holding.failedExtensions = 0
            planExtension(of: &holding, ttl: pending.ttl, from: pending.startedAt)
            state = .held(holding)
            step.effects.append(.extended(requested: pending.requested))
        }
    }

    /// The lease stays valid until its old end, and may be extended again.
    private mutating func fail(_ pending: Extension, of holding: Holding, _ step: inout Step) {
        var holding = holding
        holding.pending = nil
        lastTally = pending.round
        if pending.fence == 0 { holding.failedExtensions += 1 }
        if pending.fence == 0, let plan = parameters.autoExtension {
            // As long as a round may take, but at most an eighth of the ttl.
            let chance = min(parameters.attemptTimeout, parameters.ttl / 8)
            let wait = plan.backoff(
                ttl: parameters.ttl, failures: holding.failedExtensions, within: holding.stopAt - step.now, chance: chance,
                random: jitter.next()
            )
            holding.extendAt = mayExtend(holding, at: step.now + wait, under: plan)
        }
        state = .held(holding)
        step.effects.append(.extensionFailed(pending.round.isOutage ? .unreachable : .contended, requested: pending.requested))
    }

    /// Another client may hold the lock, or have held it, so the holder is told to stop. No later extension can succeed.
    ///
    /// It may still be at work, and may be the only one. So the nodes keep what they have of its keys until it gives them back, or until the
    /// end of its validity.
    private mutating func stopAsTaken(_ pending: Extension, of holding: Holding, _ step: inout Step) {
        var holding = holding
        holding.pending = nil
        lastTally = pending.round
        step.effects.append(.extensionFailed(.refused, requested: pending.requested))
        tellToStop(holding, &step)
    }

    /// The next extension begins a third of the ttl after `start`. With a large margin, it begins at most halfway to the moment
    /// when the holder must stop.
    mutating func planExtension(of holding: inout Holding, ttl: Nanoseconds, from start: Instant) {
        let random = jitter.next()
        guard let plan = parameters.autoExtension else { return }
        let halfway = max((holding.stopAt - start) / 2, .milliseconds(5))
        let next = plan.inStep(start + min(plan.interval(ttl: ttl, random: random), halfway), ttl: ttl)
        holding.extendAt = mayExtend(holding, at: next, under: plan)
    }

    private func mayExtend(_ holding: Holding, at instant: Instant, under plan: AutoExtension) -> Instant? {
        if let limit = plan.maximumHold, instant >= holding.since + limit { return nil }
        return instant < holding.stopAt ? instant : nil
    }

    mutating func wake(_ holding: Holding, _ step: inout Step) {
        if !holding.isToldToStop, step.now >= holding.stopAt {
            return tellToStop(holding, &step)
        }
        if var pending = holding.pending, step.now >= pending.deadline {
            pending.round.close()
            return fail(pending, of: holding, &step)
        }
        guard holding.pending == nil, step.now >= holding.nextRound else { return }
        // This may have come late, when the time for an extension has passed.
        if let plan = parameters.autoExtension, mayExtend(holding, at: step.now, under: plan) != nil {
            extend(holding, to: parameters.ttl, requested: false, &step)
        } else if step.now >= holding.restoreAt {
            extend(holding, to: .zero, requested: false, &step)  // the lease does not become longer
        } else {
            var holding = holding
            holding.extendAt = nil
            state = .held(holding)
        }
    }

    /// The last moment for the holder to stop in time. The lease is never extended after this.
    mutating func tellToStop(_ holding: Holding, _ step: inout Step) {
        var holding = holding
        if let pending = holding.pending {
            step.effects.append(.extensionFailed(.notHeld, requested: pending.requested))
        }
        holding.pending = nil
        (holding.extendAt, holding.restoreAt) = (nil, .distantFuture)
        holding.isToldToStop = true
        state = .held(holding)
        step.effects.append(.mustStop)
    }

    /// The lease ended without a release. Its keys are deleted where nodes can be reached, and expire elsewhere.
    mutating func lose(_ holding: Holding, _ step: inout Step) {
        var holding = holding
        if !holding.isToldToStop { tellToStop(holding, &step) }
        if case .held(let told) = state { holding = told }
        state = .ended(.lost)
        step.effects.append(
            .release(
                token: holding.token, to: holding.mayHold, until: releaseDeadline(ttl: holding.longestTTL, at: step.now)))
        step.effects.append(.lost)
    }
}

extension LeaseMachine.Extension {
    func request(with token: LockToken) -> NodeRequest {
        fence > 0 ? .raise(token: token, fence: fence) : .extend(token: token, ttl: ttl)
    }
}
