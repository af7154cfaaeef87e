/// queued → inLine → held (Protocol.md#waiting-in-line).
///
/// A refused lease stays in line at every node, and the node's grant comes later. Only the first of a process stands there; the
/// others wait behind it in the process.
extension LeaseMachine {
    /// How soon a place is taken anew while too few nodes can tell that they handed the lock over. After the first time, the waits are longer.
    private static let polling = Nanoseconds.milliseconds(10)

    mutating func queueLocally(seed: UInt64) {
        guard case .idle = state else { return }
        jitter = Jitter(seed: seed)
        state = .queuedLocally
    }

    mutating func promoteToHead(_ token: LockToken, _ step: inout Step) {
        guard case .queuedLocally = state else { return }
        // An outage has lasted as long for this lease as for the one before it.
        followNodeHealth(&step)
        if outage != nil, let giveUpAt = parameters.giveUpAt, step.now >= giveUpAt { return end(.unreachable, &step) }
        isHeadOfLocalQueue = true
        enqueueOrAttempt(token, &step)
    }

    /// Tries after random waits if too few nodes let it stand in line: because rights are missing, for example.
    mutating func enqueueOrAttempt(_ token: LockToken, _ step: inout Step) {
        let places = step.availability.canEnqueue.intersection(parameters.quorum.everyone)
        if places.count >= parameters.quorum.needed { enqueue(token, &step) } else { attempt(token, &step) }
    }

    /// Stands in line at every node whose votes count.
    mutating func enqueue(_ token: LockToken, splits: Int = 0, insteadOf old: Attempt? = nil, _ step: inout Step) {
        let voters = parameters.quorum.everyone.intersection(step.availability.reachable).intersection(step.availability.voters)
        let round = openRound(asking: voters, fenced: parameters.fencing, isInWaitQueue: true)
        let validUntil = parameters.drift.validUntil(start: step.now, ttl: parameters.ttl)
        if old == nil { (attempts, heardAt) = (attempts + 1, step.now) }
        guard round.outcome == .pending else {
            let nothing = Attempt(token: token, validUntil: validUntil, deadline: step.now, isCutShort: false, round: round)
            return fail(old ?? nothing, because: .unreachable, &step)
        }
        let listens = step.availability.subscribed.intersection(round.asked).count >= parameters.quorum.needed
        let shortest = min(Self.polling, shortestRenewal)
        let wait =
            listens
            ? random(from: longestRest / 2, to: longestRest) : old == nil ? shortest : random(from: shortest, to: shortestRenewal)
        let attempt = Attempt(
            token: token, validUntil: validUntil,
            deadline: min(step.now + wait, parameters.giveUpAt ?? .distantFuture), isCutShort: false, round: round)
        state = .queuedAtNodes(QueueEntry(attempt: attempt, former: old?.token, splits: splits))
        step.effects.append(
            .send(
                .enqueue(token: token, ttl: parameters.ttl, insteadOf: old?.token, fencing: parameters.fencing), to: round.asked,
                round: round.id))
        // Nodes that do not get the new token must not keep the old one.
        if let old { rollBack(old, from: old.round.mayHold.subtracting(round.asked), &step) }
    }

    /// A node handed the lock over. It counts like an answer, but only for the present token: the former ones are given back.
    mutating func receiveHandover(from node: NodeID, _ token: LockToken, _ vote: Vote, _ step: inout Step) {
        switch state {
        case .queuedAtNodes(var place) where place.attempt.token == token:
            place.attempt.round.record(vote, from: node)
            decide(place, &step)
        case .raising(let attempt, _) where attempt.token == token:
            count(vote, of: node, in: attempt.round.id, &step)
        case .held(let holding) where holding.token == token:
            count(vote, of: node, in: holding.continuity.grant, &step)
        default: break  // the token was given back
        }
    }

    mutating func decide(_ place: QueueEntry, _ step: inout Step) {
        var attempt = place.attempt
        switch attempt.round.outcome {
        case .pending:
            var place = place
            if !attempt.round.granted.isEmpty { place.attempt.deadline = min(attempt.deadline, step.now + patience(with: place)) }
            state = .queuedAtNodes(place)
        case .lost:
            guard !attempt.round.failed.isEmpty, !isInOutage(step) else { return fail(attempt, because: .unreachable, &step) }
            // Errors, and not silence: rights are missing, for example, or a node was restarted.
            // The last failure says more, unless it was silence that is over.
            let wereSilent = lastTally?.failed.isEmpty == true && attempt.round.failed.count > parameters.quorum.spare
            fail(attempt, because: wereSilent ? .contended : lastFailure ?? .contended, &step)
        case .won where step.now >= usableUntil(attempt):
            // Too late to be of use. The place is taken anew at once.
            var place = place
            place.attempt.deadline = step.now
            state = .queuedAtNodes(place)
        case .won where parameters.fencing && attempt.round.fenceHolders.count < parameters.quorum.needed:
            attempt.deadline = min(step.now + parameters.attemptTimeout, attempt.validUntil)
            raise(attempt, &step)
        case .won:
            hold(attempt, &step)
        }
    }

    /// How long to wait for the other nodes after the first has handed the lock over. Then every node is asked again, and gives its
    /// vote to the first in line. All have the same order, so a split ends at one client.
    private mutating func patience(with place: QueueEntry) -> Nanoseconds {
        let wait = max(.milliseconds(2), (place.roundTrip ?? .zero) * 2) * (Int64(1) << Int64(min(place.splits, 20)))
        return random(from: wait / 2, to: wait * 3 / 2)
    }

    /// How long a client that is told about the lock may leave its place alone. Each request costs all nodes and this process work, and there may be
    /// a thousand clients. But the lease is shorter by this time, and the place is lost after two seconds.
    private var longestRest: Nanoseconds { max(min(parameters.renewal * 3, parameters.ttl / 20), shortestRenewal * 2) }

    private var shortestRenewal: Nanoseconds { min(parameters.renewal, parameters.ttl / 2) / 2 }

    /// Whether too few nodes answer to say who has the lock.
    package var isCutOff: Bool {
        if case .queuedAtNodes(let place) = state, place.attempt.round.isAnswered { return false }
        return lastFailure == .unreachable
    }

    /// Takes the place anew, or gives it up at the end of the wait.
    mutating func renew(_ place: QueueEntry, _ token: LockToken, _ step: inout Step) {
        // Nodes that have not answered for a short time may only have lost a connection, which is made anew.
        var round = place.attempt.round
        if round.isAnswered {
            heardAt = step.now
            endOutage(at: step.now)
        }
        if round.isAnswered || step.now - heardAt >= parameters.attemptTimeout {
            round.close()
            (lastFailure, lastTally) = (round.isOutage ? .unreachable : .contended, round)
            if round.isOutage { meetOutage(since: heardAt, hadContact: true) }
        }
        if let giveUpAt = parameters.giveUpAt, step.now >= giveUpAt {
            rollBack(place.attempt, &step)
            return endWait(lastFailure ?? .contended, &step)
        }
        let splits = place.attempt.round.granted.isEmpty ? 0 : place.splits + 1
        enqueue(token, splits: splits, insteadOf: place.attempt, &step)
    }

    private mutating func random(from shortest: Nanoseconds, to longest: Nanoseconds) -> Nanoseconds {
        shortest + Nanoseconds(Int64(jitter.next() % UInt64(max((longest - shortest).count, 0) + 1)))
    }
}
