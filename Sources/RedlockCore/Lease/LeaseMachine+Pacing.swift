/// Not repeating a request that is only slow (Protocol.md#slow-nodes).
///
/// A connection answers in order, so a repeated request cannot be answered sooner than the one before it. It only adds
/// to the node's backlog, and its new token voids the answer that is on its way. So a call that has time to spare
/// retries, polls or renews its queue entry only once a quorum has caught up. To the protocol, that is a late timer.
extension LeaseMachine {
    /// More than the longest time between two renewals of a queue entry, at which a lease looks at its deadline again.
    private static let spareTime = Nanoseconds.seconds(2)

    /// Whether the lease only waits for its turn, and would still have the time to replace a dead connection later.
    package func waitsPatiently(at now: Instant) -> Bool {
        switch state {
        case .queuedLocally, .queuedAtNodes: hasTimeToSpare(at: now)
        default: false
        }
    }

    /// Whether the call's deadline is far off, even if an outage began now.
    private func hasTimeToSpare(at now: Instant) -> Bool {
        guard parameters.waits, let budget = parameters.budget else { return false }
        let timeLeft = min(budget.giveUpAt - now, budget.waitingForNodes ?? Nanoseconds(.max))
        return timeLeft > Self.spareTime + parameters.attemptTimeout
    }

    /// Whether a request is due to be repeated, but would have to queue behind its predecessor to reach a quorum.
    func shouldAwaitReplies(_ step: Step) -> Bool {
        let votingNodes = reachableVotingNodes(step)
        let caughtUp = votingNodes.subtracting(step.availability.owingReply)
        let needsSlowNodes = caughtUp.count < parameters.quorum.needed && votingNodes.count >= parameters.quorum.needed
        guard needsSlowNodes, hasTimeToSpare(at: step.now) else { return false }
        switch state {
        case .backingOff(let until): return step.now >= until && lastFailure == .unreachable
        case .queuedAtNodes(let entry): return step.now >= entry.attempt.deadline && canPutOffRenewal(of: entry, step)
        default: return false
        }
    }

    /// Whether a renewal would do none of its other jobs: to give back a minority of grants, to refresh the validity, and
    /// to start the call's limit for an outage.
    private func canPutOffRenewal(of entry: QueueEntry, _ step: Step) -> Bool {
        let isFresh = step.now - start(of: entry.attempt) < parameters.ttl / 4
        let beginsOutage = limitsOutages && outage == nil && isInOutage(step)
        return entry.attempt.round.granted.isEmpty && isFresh && !beginsOutage
    }

    /// Puts the next request off for a moment, which is random so that clients do not resume together.
    mutating func awaitReplies(at now: Instant) {
        let shortest = min(parameters.attemptTimeout, parameters.renewal) / 8
        let next = now + shortest + shortest.randomPart(using: jitter.next())
        if case .queuedAtNodes(var entry) = state {
            entry.attempt.deadline = next
            state = .queuedAtNodes(entry)
        } else {
            state = .backingOff(until: next)
        }
    }
}
