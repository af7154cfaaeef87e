/// Acquiring a lock: `idle` → `voting` → `raising` → `held` (Protocol.md#client-states).
///
/// An attempt fixes its validity, and then sends the same token to all nodes at once. It succeeds if a quorum grants the
/// lock while enough of that validity is left. With fencing, each node also proposes a token. If the largest proposal
/// is on fewer nodes than a quorum, a second round (`raising`) stores it there before the caller gets the lock.
extension LeaseMachine {
    mutating func start(_ token: LockToken, seed: UInt64, _ step: inout Step) {
        guard case .idle = state else { return }
        jitter = Jitter(seed: seed)
        attempt(token, &step)
    }

    /// Begins an attempt: requests the lock with a new token from every node that can vote.
    mutating func attempt(_ token: LockToken, _ step: inout Step) {
        attempts += 1
        grantingNodes = .empty
        let validUntil = parameters.drift.validUntil(start: step.now, ttl: parameters.ttl)
        let fullTime = min(step.now + parameters.attemptTimeout, validUntil)
        var latestEnd = parameters.latestEnd(ofAttempt: attempts) ?? fullTime
        // Other clients may see this attempt's keys on a quorum and give up, so it must have the time to count its votes.
        if isBreakingTie { latestEnd = max(latestEnd, deadlineForStragglers(at: step.now)) }
        let deadline = min(fullTime, latestEnd)
        let votingNodes = step.availability.canAttempt.intersection(step.availability.votingNodes)
        let round = openRound(asking: parameters.quorum.everyone.intersection(votingNodes), fenced: parameters.fencing)
        var attempt = Attempt(
            token: token, ttl: parameters.ttl, validUntil: validUntil, deadline: deadline, isCutShort: deadline < fullTime, round: round)
        guard round.outcome == .pending else { return fail(attempt, because: .unreachable, &step) }
        if !reachableVotingNodes(step).isSubset(of: round.asked) { leaveTimeToAskBusyNodes(after: &attempt, at: step.now) }
        state = .voting(attempt)
        step.effects.append(.send(acquireRequest(token: token), to: round.asked, round: round.id))
    }

    /// Halves the time of a call's first attempt that leaves out voting nodes, because they have no capacity just now.
    ///
    /// If a node that was asked then goes silent, the call has the other half to ask those that were left out.
    /// Otherwise it would report `unreachable` although a quorum can vote.
    private mutating func leaveTimeToAskBusyNodes(after attempt: inout Attempt, at now: Instant) {
        guard attempts == 1, !parameters.waits else { return }
        giveUp(notBefore: attempt.deadline)
        attempt.deadline = now + (attempt.deadline - now) / 2
    }

    func acquireRequest(token: LockToken) -> NodeRequest {
        .acquire(token: token, ttl: parameters.ttl, fencing: parameters.fencing)
    }

    /// Acts on an attempt's votes so far: grants the lease, begins the fencing round, rolls back, or waits for more.
    mutating func decide(_ attempt: Attempt, _ step: inout Step) {
        switch attempt.round.outcome {
        case .pending:
            var attempt = attempt
            if attempt.round.isAnswered {
                attempt.deadline = min(attempt.deadline, deadlineForStragglers(of: attempt, at: step.now))
            }
            state = .voting(attempt)
        case .lost where keepsArbiter(in: attempt.round, step):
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

    /// Fails an attempt whose deadline has come. Nodes that have not answered count as down.
    mutating func timeOut(_ attempt: Attempt, _ step: inout Step) {
        var attempt = attempt
        attempt.round.close()
        if case .raising(_, var round) = state {
            round.close()
            fail(attempt, raising: round, &step)
        } else {
            fail(attempt, because: attempt.round.isOutage ? .unreachable : .contended, &step)
        }
    }

    /// Grants the lease to the caller, and plans its first extension.
    mutating func hold(_ attempt: Attempt, _ step: inout Step) {
        lastTally = attempt.round
        // The call may go on to other requests with the same budget.
        endOutage(at: step.now)
        var holding = Holding(
            token: attempt.token,
            fence: parameters.fencing ? attempt.round.fence : 0,
            since: step.now,
            validUntil: attempt.validUntil,
            stopAt: attempt.validUntil - parameters.safetyMargin,
            longestTTL: parameters.ttl,
            continuity: KeyContinuity(attempt.round, validUntil: attempt.validUntil),
            mayHold: attempt.round.mayHold)
        // Validity is counted from the start of the attempt, so the extension interval is, too.
        planExtension(of: &holding, ttl: parameters.ttl, from: start(of: attempt))
        // A waiting client could take the nodes that were not asked as soon as they vote again, so the key goes there first.
        let reachable = parameters.quorum.everyone.intersection(step.availability.reachable)
        if parameters.restores, !reachable.isSubset(of: attempt.round.asked) {
            holding.restoreAt = step.now + Self.restoreDelay
        }
        state = .held(holding)
        step.effects.append(.granted)
    }

    // MARK: The fencing round

    /// Begins the second round, which stores the largest proposed fencing token on a quorum (Protocol.md#fencing-tokens).
    mutating func raise(_ attempt: Attempt, _ step: inout Step) {
        var attempt = attempt
        // Grants that were slow, or delayed after a clock step, must not leave the second round without time.
        if !attempt.isCutShort {
            var timeForRaise = min(step.now + parameters.attemptTimeout / 2, attempt.validUntil)
            // A tie-break may have used up the call's extra time.
            if isBreakingTie, let giveUpAt = parameters.giveUpAt {
                timeForRaise = min(timeForRaise, deadlineForStragglers(at: max(giveUpAt, step.now)))
            }
            attempt.deadline = max(attempt.deadline, timeForRaise)
        } else if isBreakingTie, step.now >= attempt.deadline {
            // A delayed grant or a late timer has kept the attempt open past its deadline. Other clients may have seen its
            // keys on a quorum and given up, so it must be able to finish.
            let timeForRaise = min(deadlineForStragglers(at: step.now), attempt.validUntil)
            attempt.deadline = max(attempt.deadline, timeForRaise)
        }
        let tally = attempt.round
        let mayHaveKey = tally.mayHold.subtracting(tally.failed)
        let recipients = mayHaveKey.subtracting(tally.fenceHolders).intersection(step.availability.reachable)
        var round = openRound(asking: recipients.union(tally.fenceHolders))
        // The nodes that proposed the largest token have stored it already.
        for node in tally.fenceHolders { round.record(.granted(), from: node) }
        guard round.outcome == .pending else { return fail(attempt, raising: round, &step) }
        state = .raising(attempt, round)
        step.effects.append(.send(.raise(token: attempt.token, fence: tally.fence), to: recipients, round: round.id))
    }

    mutating func decide(_ attempt: Attempt, raising round: VotingRound, _ step: inout Step) {
        switch round.outcome {
        case .pending: state = .raising(attempt, round)
        case .lost: fail(attempt, raising: round, &step)
        case .won where step.now >= usableUntil(attempt): fail(attempt, because: .expired, &step)
        case .won: hold(attempt, &step)
        }
    }

    /// Fails an attempt whose fencing round did not reach a quorum.
    private mutating func fail(_ attempt: Attempt, raising round: VotingRound, _ step: inout Step) {
        // Nodes that refused the first round are not asked in the second, but they are not down.
        let answering = attempt.round.refused.union(round.granted).union(round.refused).union(round.outstanding)
        let isOutage = parameters.quorum.nodes - answering.count > parameters.quorum.spare
        let unanswered = attempt.round.unknown.union(round.unknown)
        fail(attempt, because: isOutage ? .unreachable : .contended, unanswered: unanswered, &step)
    }

    // MARK: The validity window

    /// When the requests of an attempt were sent.
    func start(of attempt: Attempt) -> Instant { attempt.validUntil - parameters.drift.validity(of: attempt.ttl) }

    /// The instant by which a quorum must have granted an attempt: one safety margin before its validity ends. A
    /// later grant is useless, because the holder would be told to stop at once.
    func usableUntil(_ attempt: Attempt) -> Instant { attempt.validUntil - parameters.safetyMargin }

    /// When to give up a split attempt, which a quorum has answered without deciding it.
    ///
    /// The attempt's keys block other clients, and may keep the holder from extending its lease. So the attempt waits
    /// for the remaining nodes only until they count as lagging, after half of the attempt timeout.
    private func deadlineForStragglers(of attempt: Attempt, at now: Instant) -> Instant {
        let earliest = deadlineForStragglers(at: now)
        if isBreakingTie { return earliest }
        return max(earliest, start(of: attempt) + parameters.attemptTimeout / 2)
    }
}
