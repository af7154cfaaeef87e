/// Waiting for a quorum: tells the call's `CallBudget` when an outage begins and ends.
///
/// A lease that sends requests learns that from their votes. A locally queued lease sends none, and follows the
/// client's view of the nodes instead.
extension LeaseMachine {
    /// The current outage. Tracked only if the call has a `waitingForNodes` limit.
    package var outage: CallBudget.Outage? { parameters.budget?.outage }

    var limitsOutages: Bool { parameters.budget?.waitingForNodes != nil }

    /// Switches a call from waiting for the lock's holder to waiting for a quorum.
    ///
    /// - Parameter hadContact: whether the nodes were connected during this call. A connection may then only have
    ///   broken, so the call allows at least one attempt timeout for replacing it.
    mutating func enterOutage(since: Instant, hadContact: Bool) {
        let timeToReconnect = hadContact ? parameters.attemptTimeout : .zero
        parameters.budget?.beginOutage(since: since, allowing: timeToReconnect)
    }

    /// Resumes the wait for the holder, with time for at least one attempt, because a quorum answers again.
    mutating func endOutage(at now: Instant) {
        let attemptTimeout = parameters.attemptTimeout
        parameters.budget?.endOutage(at: now, leaving: attemptTimeout)
    }

    /// Ends a call as `unreachable` when its waiting time is over, unless it has yet to use its `waitingForNodes` limit.
    mutating func endWaitInOutage(_ step: inout Step) {
        guard limitsOutages, outage == nil else { return end(.unreachable, &step) }
        enterOutage(since: step.availability.outageSince ?? step.now, hadContact: false)
        backOff(orEndWith: .unreachable, &step)
    }

    /// Records that an outage has begun or ended for a locally queued lease, going by `NodeAvailability`.
    mutating func followNodeHealth(_ step: inout Step) {
        guard limitsOutages else { return }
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

    /// When a locally queued lease next checks whether a quorum can vote.
    var nextHealthReview: Instant { lastContactAt + parameters.attemptTimeout }
}
