/// How long a call goes on during an outage, while too few nodes can vote.
///
/// By default, an outage simply uses up the call's waiting time. With `waitingForNodes`, the call has two budgets: its
/// wait for the holder is suspended during an outage, and each outage may last for `waitingForNodes`. `giveUpAt` is
/// always the end of whichever budget is running.
extension LeaseMachine {
    /// A period in which too few nodes can vote, as tracked by one call that waits for a lock.
    package struct Outage: Hashable, Sendable {
        /// When the outage began for this call.
        package let since: Instant
        /// How much longer the call may wait for the holder once the outage is over.
        let remainingWait: Nanoseconds
    }

    /// Switches a call from waiting for the lock's holder to waiting for a quorum of nodes to return: its deadline
    /// becomes the end of its `waitingForNodes` limit. Does nothing if the call has no such limit.
    ///
    /// - Parameter hadContact: whether the nodes were connected during this call. A connection may then only have
    ///   broken, so the call allows at least one attempt timeout for replacing it.
    mutating func enterOutage(since: Instant, hadContact: Bool) {
        guard let limit = parameters.waitingForNodes, let giveUpAt = parameters.giveUpAt else { return }
        let outage = outage ?? Outage(since: since, remainingWait: max(giveUpAt - since, parameters.attemptTimeout))
        self.outage = outage
        giveUp(at: outage.since + (hadContact ? max(limit, parameters.attemptTimeout) : limit))
    }

    /// Resumes the wait for the holder, because a quorum of nodes answers again.
    mutating func endOutage(at now: Instant) {
        guard let outage else { return }
        self.outage = nil
        giveUp(at: now + outage.remainingWait)
    }

    /// Ends a call as `unreachable` when its waiting time is over, unless it has yet to use its `waitingForNodes` limit.
    mutating func endWaitInOutage(_ step: inout Step) {
        guard parameters.waitingForNodes != nil, parameters.giveUpAt != nil, outage == nil else { return end(.unreachable, &step) }
        enterOutage(since: step.availability.outageSince ?? step.now, hadContact: false)
        backOff(orEndWith: .unreachable, &step)
    }

    /// Records that an outage has begun or ended for this lease, going by the client's view of which nodes can
    /// vote. A lease that waits behind other calls of its client sends no requests from which it could learn that.
    mutating func followNodeHealth(_ step: inout Step) {
        guard parameters.waitingForNodes != nil else { return }
        defer { lastContactAt = step.now }
        if let since = step.availability.outageSince {
            // If the current outage began after the last review, the one that the lease knows has ended in between.
            if since > lastContactAt { endOutage(at: since) }
            enterOutage(since: since, hadContact: false)
        } else if step.availability.reachable.count < parameters.quorum.needed {
            // No outage is declared while broken connections are being replaced, but the lock cannot be taken then either.
            enterOutage(since: step.now, hadContact: true)
        } else {
            endOutage(at: step.now)
        }
    }

    /// Whether too few nodes can vote now. A call that gives up then reports `unreachable`, whatever they said earlier.
    func isInOutage(_ step: Step) -> Bool { step.availability.outageSince != nil }

    /// When a lease that waits behind other calls of its client next checks whether enough nodes can vote.
    var nextHealthReview: Instant { lastContactAt + parameters.attemptTimeout }
}
