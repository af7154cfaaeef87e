/// What follows a failed attempt: the call queues, probes for a holder, retries after a random backoff, or gives up.
extension LeaseMachine {
    /// Rolls back a failed attempt, and decides how the call goes on.
    ///
    /// - Parameter unanswered: the nodes whose answers were lost; by default, those of the attempt's first round.
    mutating func fail(_ attempt: Attempt, because failure: AcquireFailure, unanswered: NodeSet? = nil, _ step: inout Step) {
        rollBack(attempt, &step)
        // No time is left to replace a broken connection, so the wait ends as it would have at the deadline, with a probe.
        if isOnlyWaitingInOvertime(step), lastFailure == .contended { return endWait(.contended, &step) }
        record(failure, of: attempt)
        // A few refusals can decide a round before the failures of the other nodes arrive, which does not end an outage.
        let hasQuorum = attempt.round.isAnswered || !isInOutage(step)
        if failure != .unreachable, hasQuorum { endOutage(at: step.now) }
        switch failure {
        case .contended:
            continueAfterRefusal(of: attempt, &step)
        case .unreachable:
            let lostAnswers = !(unanswered ?? attempt.round.unknown).isEmpty
            continueWithoutQuorum(after: attempt, lostAnswers: lostAnswers, &step)
        case .expired, .tied, .cancelled:
            if parameters.waits {
                backOff(orEndWith: failure, &step)
            } else if isBreakingTie, failure == .expired {
                // A quorum has just granted the lock, so the earlier refusal shows no holder.
                end(.expired, &step)
            } else {
                end(lastFailure ?? failure, &step)
            }
        }
    }

    /// Remembers why an attempt failed, for the error at the end of the call.
    ///
    /// An attempt that the call's deadline cut short says nothing about the nodes, so the previous reason stands.
    private mutating func record(_ failure: AcquireFailure, of attempt: Attempt) {
        guard !attempt.isCutShort || lastFailure == nil || failure == .contended || outage != nil else { return }
        lastFailure = failure
        lastTally = attempt.round
    }

    /// Decides whether a refused call queues, backs off, or checks that the lock really has a holder.
    private mutating func continueAfterRefusal(of attempt: Attempt, _ step: inout Step) {
        if let giveUpAt = parameters.giveUpAt, isWaitTooShort(toRepeat: attempt, step) {
            state = .backingOff(until: giveUpAt)
        } else if parameters.queues, !isHeadOfLocalQueue, let giveUpAt = parameters.giveUpAt, step.now < giveUpAt {
            state = .queuedLocally
        } else if parameters.waits {
            backOff(orEndWith: .contended, &step)
        } else {
            // The refusal may come from a tie that nobody has won, so even a call that does not wait needs time to break it.
            if attempts == 1 { giveUp(notBefore: start(of: attempt) + parameters.attemptTimeout) }
            probeHolders(&step)
        }
    }

    /// Decides whether a call retries or gives up after its attempt reached too few nodes.
    ///
    /// - Parameter lostAnswers: whether a node was asked and did not answer. Its connection may only have broken,
    ///   so even a call that does not wait retries, within the time that its first attempt had.
    private mutating func continueWithoutQuorum(after attempt: Attempt, lostAnswers: Bool, _ step: inout Step) {
        if lostAnswers, attempts == 1, let giveUpAt = parameters.giveUpAt, giveUpAt < attempt.deadline {
            giveUp(notBefore: attempt.deadline)
            isWaitProlonged = true
        }
        // An attempt that the call's deadline cut short may time out with healthy nodes. Taking that for an outage would
        // renew the call's time again and again.
        if !attempt.isCutShort || outage != nil || isInOutage(step) {
            enterOutage(since: max(start(of: attempt), lastContactAt), hadContact: lostAnswers || isHeadOfLocalQueue)
        }
        if let end = step.availability.pausedUntil { parameters.budget?.abandon(ifOutageLastsUntil: end, at: step.now) }
        // A node that was too busy for this attempt may replace one that has failed in it.
        let votingNodes = reachableVotingNodes(step)
        let hasUnaskedNodes = votingNodes.count >= parameters.quorum.needed && !votingNodes.isSubset(of: attempt.round.asked)
        if parameters.waits || lostAnswers || hasUnaskedNodes || attempts > 1 || outage != nil {
            backOff(orEndWith: .unreachable, &step)
        } else {
            end(lastFailure ?? .unreachable, &step)
        }
    }

    /// Plans the next attempt after a random backoff, or ends the wait if no attempt fits in before the call's deadline.
    mutating func backOff(
        atLeast shortest: Nanoseconds = .zero, atMost longest: Nanoseconds = Nanoseconds(.max), orEndWith failure: AcquireFailure,
        _ step: inout Step
    ) {
        guard let giveUpAt = parameters.giveUpAt,
            let wait = parameters.retry.delay(afterFailures: attempts, within: giveUpAt - step.now, random: jitter.next())
        else { return endWait(lastFailure ?? failure, &step) }
        state = .backingOff(until: step.now + min(max(wait, shortest), longest))
    }

    /// Begins the next attempt after a backoff, unless the timer was so late that the call's deadline has passed.
    mutating func retry(_ token: LockToken, _ step: inout Step) {
        if let giveUpAt = parameters.giveUpAt, step.now >= giveUpAt { return endWait(lastFailure ?? .contended, &step) }
        if isHeadOfLocalQueue {
            enqueueOrAttempt(token, &step)
        } else {
            attempt(token, &step)
        }
    }

    /// Ends the call without the lock.
    mutating func end(_ failure: AcquireFailure, _ step: inout Step) {
        state = .ended(.notObtained(failure))
        step.effects.append(.failed(failure))
    }
}
