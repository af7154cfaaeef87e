/// idle → voting → raising → held (Protocol.md#client-states). A failed attempt goes to queued, backingOff or ended.
extension LeaseMachine {
    mutating func start(_ token: LockToken, seed: UInt64, _ step: inout Step) {
        guard case .idle = state else { return }
        jitter = Jitter(seed: seed)
        attempt(token, &step)
    }

    /// The wait is over. Tries again, unless this came too late.
    mutating func tryAgain(_ token: LockToken, _ step: inout Step) {
        if let giveUpAt = parameters.giveUpAt, step.now >= giveUpAt { return endWait(lastFailure ?? .contended, &step) }
        if isHeadOfLocalQueue { enqueueOrAttempt(token, &step) } else { attempt(token, &step) }
    }

    /// Asks every node with a new token.
    mutating func attempt(_ token: LockToken, _ step: inout Step) {
        attempts += 1
        let validUntil = parameters.drift.validUntil(start: step.now, ttl: parameters.ttl)
        let fullTime = min(step.now + parameters.attemptTimeout, validUntil)
        var latestEnd = parameters.latestEnd(ofAttempt: attempts) ?? fullTime
        // Other clients may see this attempt's keys on a quorum and give up, so it must have the time to count its votes.
        if isBreakingTie { latestEnd = max(latestEnd, deadlineForStragglers(at: step.now)) }
        let deadline = min(fullTime, latestEnd)
        let round = openRound(
            asking: parameters.quorum.everyone.intersection(step.availability.canAttempt).intersection(step.availability.voters),
            fenced: parameters.fencing)
        let attempt = Attempt(token: token, validUntil: validUntil, deadline: deadline, isCutShort: deadline < fullTime, round: round)
        guard round.outcome == .pending else { return fail(attempt, because: .unreachable, &step) }
        state = .voting(attempt)
        step.effects.append(
            .send(.acquire(token: token, ttl: parameters.ttl, fencing: parameters.fencing), to: round.asked, round: round.id))
    }

    /// After a vote: a quorum, no possible quorum, or neither yet.
    mutating func decide(_ attempt: Attempt, _ step: inout Step) {
        switch attempt.round.outcome {
        case .pending:
            var attempt = attempt
            if attempt.round.isAnswered { attempt.deadline = min(attempt.deadline, deadlineForStragglers(of: attempt, at: step.now)) }
            state = .voting(attempt)
        case .lost:
            fail(attempt, because: attempt.round.isOutage ? .unreachable : .contended, &step)
        case .won where step.now >= usableUntil(attempt):
            fail(attempt, because: .expired, &step)
        case .won where parameters.fencing && attempt.round.fenceHolders.count < parameters.quorum.needed:
            raise(attempt, &step)
        case .won:
            hold(attempt, &step)
        }
    }

    /// When to give up a split attempt, which a quorum has answered without deciding it.
    ///
    /// The attempt's keys block other clients, and may keep the holder from extending its lease. So the attempt waits for the
    /// remaining nodes only until they count as lagging, after half of the attempt timeout.
    private func deadlineForStragglers(of attempt: Attempt, at now: Instant) -> Instant {
        let earliest = deadlineForStragglers(at: now)
        if isBreakingTie { return earliest }
        return max(earliest, start(of: attempt) + parameters.attemptTimeout / 2)
    }

    /// The nodes proposed different fencing tokens. A quorum must store the largest before the holder gets it
    /// (Protocol.md#fencing-tokens).
    mutating func raise(_ attempt: Attempt, _ step: inout Step) {
        var attempt = attempt
        // Grants that were slow, or delayed after a clock step, must not leave the second round without time.
        if !attempt.isCutShort {
            attempt.deadline = max(attempt.deadline, min(step.now + parameters.attemptTimeout / 2, attempt.validUntil))
        }
        let tally = attempt.round
        let others = tally.mayHold.subtracting(tally.failed).subtracting(tally.fenceHolders).intersection(step.availability.reachable)
        var round = openRound(asking: others.union(tally.fenceHolders))
        for node in tally.fenceHolders { round.record(.granted(), from: node) }
        guard round.outcome == .pending else { return fail(attempt, raising: round, &step) }
        state = .raising(attempt, round)
        step.effects.append(.send(.raise(token: attempt.token, fence: tally.fence), to: others, round: round.id))
    }

    mutating func decide(_ attempt: Attempt, raising round: VotingRound, _ step: inout Step) {
        switch round.outcome {
        case .pending: state = .raising(attempt, round)
        case .lost: fail(attempt, raising: round, &step)
        case .won where step.now >= usableUntil(attempt): fail(attempt, because: .expired, &step)
        case .won: hold(attempt, &step)
        }
    }

    mutating func hold(_ attempt: Attempt, _ step: inout Step) {
        lastTally = attempt.round
        var holding = Holding(
            token: attempt.token, fence: parameters.fencing ? attempt.round.fence : 0, since: step.now,
            validUntil: attempt.validUntil, stopAt: attempt.validUntil - parameters.safetyMargin,
            mayHold: attempt.round.mayHold, longestTTL: parameters.ttl,
            continuity: KeyContinuity(attempt.round, validUntil: attempt.validUntil))
        // Validity began with the attempt, and not now. So does the time until the next extension.
        planExtension(of: &holding, ttl: parameters.ttl, from: start(of: attempt))
        // Somebody who waits could take the nodes that were not asked, when they vote again.
        if parameters.restores, !parameters.quorum.everyone.intersection(step.availability.reachable).isSubset(of: attempt.round.asked) {
            holding.restoreAt = step.now + Self.soon
        }
        state = .held(holding)
        step.effects.append(.granted)
    }

    /// Nodes that refused the first round are not asked in the second, but they are not down either.
    private mutating func fail(_ attempt: Attempt, raising round: VotingRound, _ step: inout Step) {
        let answering = attempt.round.refused.union(round.granted).union(round.refused).union(round.outstanding)
        let isOutage = parameters.quorum.nodes - answering.count > parameters.quorum.spare
        fail(attempt, because: isOutage ? .unreachable : .contended, lost: attempt.round.unknown.union(round.unknown), &step)
    }

    mutating func timeOut(_ attempt: Attempt, _ step: inout Step) {
        var attempt = attempt
        attempt.round.close()
        guard case .raising(_, var round) = state else {
            return fail(attempt, because: attempt.round.isOutage ? .unreachable : .contended, &step)
        }
        round.close()
        fail(attempt, raising: round, &step)
    }

    /// Releases the key everywhere it may be, and then waits for the next attempt or gives up.
    ///
    /// - Parameter lost: the nodes whose answers were lost, if not only those of the attempt's first round.
    mutating func fail(_ attempt: Attempt, because failure: AcquireFailure, lost: NodeSet? = nil, _ step: inout Step) {
        rollBack(attempt, &step)
        // Keep the previous attempt's failure reason if this one was cut short.
        if !attempt.isCutShort || lastFailure == nil || failure == .contended || outage != nil {
            (lastFailure, lastTally) = (failure, attempt.round)
        }
        if failure != .unreachable { endOutage(at: step.now) }
        if parameters.queues, failure == .contended, !isHeadOfLocalQueue, let giveUpAt = parameters.giveUpAt, step.now < giveUpAt {
            state = .queuedLocally
            return
        }
        if failure == .contended, !parameters.waits {
            if attempts == 1 {
                giveUp(notBefore: attempt.deadline)
                leaveTimeToBreakTie(at: step.now)
            }
            return probeHolders(&step)
        }
        // The wait never goes beyond the deadline, and the failure is reported early if no attempt fits in. Broken connections are worth
        // another attempt even for a call that does not wait, in the time that the first attempt had.
        let isBroken = failure == .unreachable && !(lost ?? attempt.round.unknown).isEmpty
        if isBroken, attempts == 1 { giveUp(notBefore: attempt.deadline) }
        if failure == .unreachable { meetOutage(since: max(start(of: attempt), heardAt), hadContact: isBroken || isHeadOfLocalQueue) }
        let isWorthIt = parameters.waits || isBroken || failure == .unreachable && (attempts > 1 || outage != nil)
        if isWorthIt { backOff(orEndWith: failure, &step) } else { end(lastFailure ?? failure, &step) }
    }

    /// Waits a random time for the next attempt, if there is time for one.
    mutating func backOff(orEndWith failure: AcquireFailure, _ step: inout Step) {
        guard let giveUpAt = parameters.giveUpAt,
            let wait = parameters.retry.delay(afterFailures: attempts, within: giveUpAt - step.now, random: jitter.next())
        else { return endWait(lastFailure ?? failure, &step) }
        state = .backingOff(until: step.now + wait)
    }

    mutating func rollBack(_ attempt: Attempt, from nodes: NodeSet? = nil, _ step: inout Step) {
        let nodes = nodes ?? attempt.round.mayHold
        guard !nodes.isEmpty else { return }
        step.effects.append(.release(token: attempt.token, to: nodes, until: releaseDeadline(ttl: parameters.ttl, at: step.now)))
    }

    mutating func end(_ failure: AcquireFailure, _ step: inout Step) {
        state = .ended(.notObtained(failure))
        step.effects.append(.failed(failure))
    }

    /// Ends the wait for a lock. A lock that is already held stays held.
    mutating func cancel(_ step: inout Step) {
        switch state {
        case .idle, .probingHolders, .backingOff, .queuedLocally:
            end(.cancelled, &step)
        case .queuedAtNodes(let place):
            rollBack(place.attempt, &step)
            end(.cancelled, &step)
        case .voting(let attempt), .raising(let attempt, _):
            rollBack(attempt, &step)
            lastTally = attempt.round
            end(.cancelled, &step)
        case .held, .ended:
            break
        }
    }

    /// When the nodes have expired the key anyway. A later release would do no harm, because it compares the token.
    ///
    /// A node that stands still executes old requests when it goes on, and stores the key only then.
    package func releaseDeadline(ttl: Nanoseconds, at now: Instant) -> Instant {
        now + ttl + parameters.drift.divergence(over: ttl) + Self.longestStandstill
    }

    private static let longestStandstill = Nanoseconds.seconds(60)

    /// When the requests of an attempt were sent.
    func start(of attempt: Attempt) -> Instant { attempt.validUntil - parameters.drift.validity(of: parameters.ttl) }
}
