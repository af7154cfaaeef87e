/// Breaking ties: `voting` → `probingHolders` → `backingOff` or `ended` (Protocol.md#ties).
///
/// **Problem.** If several clients ask at the same moment, each may get some nodes and none a quorum. If all of them then
/// reported `contended`, a job that must run once would run nowhere. Between regions, retrying is no cure: each client
/// reaches its own node first every time, and a call has time for only a few round trips.
///
/// **Idea.** Before a call gives up, it reads the key on every node, and reports `contended` only if it finds a holder.
/// Otherwise the votes that it has already decide who goes first. All clients take the same node for the *arbiter*, which
/// has granted the lock to only one of them. That client retries at once, and the others wait for a round trip and read
/// again. A call whose time ends without a holder fails as `tied`.
///
/// **Example.** A, B and C each get one of three nodes, roll back, and find no holder. B had the arbiter's vote, so it
/// retries alone, and has the lock after its third round trip. After their fourth, A and C have found B's value on a quorum.
extension LeaseMachine {
    /// How many round trips a tie-break gets, if the call's limit allows them: enough for several ties in a row.
    private static let roundTripsToBreakTie: Int64 = 16
    /// How often a call gives way, because the client that goes first may be several times as far from a quorum.
    private static let mostTimesToGiveWay: UInt8 = 3
    /// After how many attempts even the client that goes first backs off. Clients that reach different nodes have different
    /// arbiters, and only chance can separate them.
    private static let attemptsInOrder = 5

    /// Ends a call whose time to wait for its lock is over.
    ///
    /// At that moment, the lock may have no holder, because of a tie or a handover in progress. So a waiting call
    /// probes for a holder before it reports `contended`.
    mutating func endWait(_ failure: AcquireFailure, _ step: inout Step) {
        if failure == .unreachable || (failure == .contended && isInOutage(step)) { return endWaitInOutage(&step) }
        if failure == .contended, outage != nil {
            // The time that has run out was that for the nodes. They are back, so the wait for the holder goes on.
            endOutage(at: step.now)
            return backOff(orEndWith: .contended, &step)
        }
        // The refusal of a single node is no split vote.
        if failure == .contended, hasTimeToBreakTie, parameters.quorum.nodes > 1 { return end(.tied, &step) }
        guard parameters.waits, parameters.giveUpAt != nil, failure == .contended else { return end(failure, &step) }
        stopWaiting()
        probeHolders(&step)
    }

    /// Whether a call that does not wait is retrying only because of a tie.
    var isBreakingTie: Bool { !parameters.waits && lastFailure == .contended }

    /// When to stop waiting for the remaining nodes, if a quorum has answered without deciding the round.
    ///
    /// The remaining nodes may never answer, and the quorum that did is enough for the next try.
    func deadlineForStragglers(at now: Instant) -> Instant { now + parameters.attemptTimeout / 8 }

    // MARK: Looking for a holder

    /// Begins to find out whether any client holds the lock. The reads follow the failed attempt's rollback on each
    /// connection, so that attempt's own keys are gone.
    ///
    /// Only a call's first probe postpones its deadline, so that a series of ties cannot prolong the call without end.
    mutating func probeHolders(_ step: inout Step) {
        var latestEnd = parameters.giveUpAt ?? .distantFuture
        if !hasTimeToBreakTie {
            hasTimeToBreakTie = true
            // The call may take one more attempt timeout, of which the last eighth is for the stragglers of its last attempt.
            latestEnd = latestEnd + parameters.attemptTimeout / 8 * 7
            latestEnd = latestEnd + allowanceForDistance(step)
            // A silent node may have used up the time of the attempt.
            giveUp(notBefore: step.now + parameters.attemptTimeout / 2)
        }
        var probe = HolderProbe(quorum: parameters.quorum, latestEnd: latestEnd)
        if case .queuedAtNodes = state { probe.hasLeftQueue = true }
        read(probe, &step)
    }

    /// How much longer than two attempt timeouts a call may take, because they hold too few round trips for a second tie.
    private func allowanceForDistance(_ step: Step) -> Nanoseconds {
        // A single node cannot tie.
        guard parameters.quorum.nodes > 1 else { return .zero }
        let usualLimit = parameters.attemptTimeout * 2
        let shortfall = step.availability.distance * Self.roundTripsToBreakTie - usualLimit
        return min(max(shortfall, .zero), usualLimit)
    }

    private mutating func read(_ probe: HolderProbe, _ step: inout Step) {
        var probe = probe
        let nodes = reachableVotingNodes(step)
        let round = allocateRoundID()
        probe.beginRound(round, asking: nodes, at: step.now)
        probe.deadline = min(step.now + parameters.attemptTimeout, max(probe.latestEnd, step.now + timeLeft(step)))
        if !nodes.isEmpty { step.effects.append(.send(.probeHolder, to: nodes, round: round)) }
        decide(probe, &step)
    }

    /// Acts on a probe's answers so far.
    mutating func decide(_ probe: HolderProbe, _ step: inout Step) {
        if probe.hasFoundHolder { return end(.contended, &step) }
        guard probe.needsMoreAnswers else { return endRound(of: probe, &step) }
        var probe = probe
        if probe.isAnswered { probe.deadline = min(probe.deadline, deadlineForStragglers(at: step.now)) }
        state = .probingHolders(probe)
    }

    /// Ends a probe's round that has timed out, or begins its next one.
    mutating func wake(_ probe: HolderProbe, _ step: inout Step) {
        if probe.round == nil {
            read(probe, &step)
        } else {
            endRound(of: probe, &step)
        }
    }

    /// Decides how a call goes on after a round that has found no value on a quorum.
    private mutating func endRound(of probe: HolderProbe, _ step: inout Step) {
        var probe = probe
        probe.endRound()
        if probe.isAnswered, !probe.hasSuspect(lasting: longestStayOfRival) {
            let endOfTieBreak = max(step.now + probe.roundTrip * Self.roundTripsToBreakTie, deadlineForStragglers(at: step.now))
            giveUp(notBefore: min(endOfTieBreak, probe.latestEnd))
        }
        if timeLeft(step) == .zero {
            endTieBreak(after: probe, &step)
        } else if !probe.isAnswered {
            // An attempt finds out whether this is an outage. If it is refused, the call needs time for another probe, or it
            // would report a tie without having looked for a holder.
            backOff(atMost: timeLeft(step) / 2, orEndWith: .contended, &step)
        } else if !probe.suspects.isEmpty {
            // An attempt would be refused, and could keep a holder from restoring its key on the free nodes.
            read(probe, in: min(probe.watchInterval, timeLeft(step)), step)
        } else {
            takeTurn(after: probe, &step)
        }
    }

    private mutating func read(_ probe: HolderProbe, in delay: Nanoseconds, _ step: Step) {
        var probe = probe
        probe.deadline = step.now + delay
        state = .probingHolders(probe)
    }

    /// Ends a call whose time has run out in a probe. A suspect value that has stayed to the end is taken for that of a holder
    /// which has only a minority of the nodes that answer.
    private mutating func endTieBreak(after probe: HolderProbe, _ step: inout Step) {
        if probe.hasSuspect(lasting: longestStayOfRival), !isInOutage(step) {
            end(.contended, &step)
        } else {
            endWait(.contended, &step)
        }
    }

    /// For how long two reads may find the key of a rival that is about to roll it back.
    private var longestStayOfRival: Nanoseconds { parameters.attemptTimeout / 4 }

    private func timeLeft(_ step: Step) -> Nanoseconds { max((parameters.giveUpAt ?? step.now) - step.now, .zero) }

    // MARK: Who goes first

    /// Whether the lease has found no holder, and waits for a rival to go first.
    package var isGivingWay: Bool {
        if case .probingHolders(let probe) = state { probe.timesGivenWay > 0 } else { false }
    }

    /// Updates `grantingNodes`. Late votes count, because refusals or the end of the wait may have closed their round.
    mutating func noteForTieBreak(_ vote: Vote, of node: NodeID) {
        switch vote {
        case .granted: grantingNodes.insert(node)
        case .refused: grantingNodes.remove(node)
        default: break
        }
    }

    /// Whether a call's wait would end before the answers to another request. That request could not get the lock, but its
    /// keys would be in the way of the client that goes first.
    func isWaitTooShort(toRepeat attempt: Attempt, _ step: Step) -> Bool {
        guard parameters.waits, step.availability.arbiter != nil, !attempt.round.isInWaitQueue else { return false }
        return timeLeft(step) > .zero && timeLeft(step) < step.now - start(of: attempt)
    }

    /// Whether a lost attempt that has the arbiter's vote puts off its rollback until a quorum has answered.
    ///
    /// While nodes are down, one near refusal decides an attempt. The arbiter would be free again before the request of a
    /// distant rival arrives, and both clients would go first. A call with a long wait needs no arbiter yet.
    func keepsArbiter(in round: VotingRound, _ step: Step) -> Bool {
        guard let arbiter = step.availability.arbiter, round.granted.contains(arbiter) else { return false }
        guard !parameters.waits || timeLeft(step) < parameters.attemptTimeout else { return false }
        return !round.isAnswered && !round.isOutage
    }

    /// Retries for a lock that nobody holds, or first gives way to the client that had the arbiter's vote.
    private mutating func takeTurn(after probe: HolderProbe, _ step: inout Step) {
        let hadArbiter = step.availability.arbiter.map(grantingNodes.contains) ?? true
        let goesFirst = hadArbiter || probe.hasLeftQueue
        // No delay may take the time of the round that follows it.
        let timeToSpare = max(timeLeft(step) - probe.roundTrip * 5 / 4, .zero)
        // Perhaps nobody goes first, so there must remain time for another tie.
        let mayGiveWayAgain = probe.timesGivenWay < Self.mostTimesToGiveWay && timeToSpare >= probe.roundTrip * 5
        // An attempt that cannot end in time could only spoil a rival's.
        let isTooLate = timeToSpare == .zero
        if !goesFirst, probe.timesGivenWay == 0 || mayGiveWayAgain || isTooLate {
            var probe = probe
            probe.timesGivenWay = min(probe.timesGivenWay + 1, Self.mostTimesToGiveWay)
            read(probe, in: min(probe.roundTrip, timeToSpare), step)
        } else if goesFirst, attempts <= Self.attemptsInOrder {
            backOff(orEndWith: .contended, &step)
        } else {
            let delay = min(probe.roundTrip * 2, timeToSpare).randomPart(using: jitter.next())
            backOff(atLeast: delay, orEndWith: .contended, &step)
        }
    }
}
