/// How long a call goes on while too few nodes can vote.
///
/// Without a limit for that, an outage is a part of the wait for the lock. With one, the wait stands still during the outage, and goes on
/// after it. `giveUpAt` is then the end of whichever is running.
extension LeaseMachine {
    package struct Outage: Hashable, Sendable {
        /// When the call met it.
        package let since: Instant
        /// How long it may wait for another holder when the outage is over.
        let left: Nanoseconds
    }

    /// Too few nodes can vote.
    ///
    /// - Parameter hadContact: whether nodes have answered this call before, or could have. They may only have lost a connection then, which is
    ///   made anew within the time of an attempt.
    mutating func meetOutage(since: Instant, hadContact: Bool) {
        guard let patience = parameters.waitingForNodes, let giveUpAt = parameters.giveUpAt else { return }
        let outage = outage ?? Outage(since: since, left: max(giveUpAt - since, parameters.attemptTimeout))
        self.outage = outage
        giveUp(at: outage.since + (hadContact ? max(patience, parameters.attemptTimeout) : patience))
    }

    /// Enough nodes have answered.
    mutating func endOutage(at now: Instant) {
        guard let outage else { return }
        self.outage = nil
        giveUp(at: now + outage.left)
    }

    /// Lets a lease that waits behind another one follow the nodes' health, because it asks no node itself.
    mutating func followNodeHealth(_ step: inout Step) {
        guard parameters.waitingForNodes != nil else { return }
        defer { heardAt = step.now }
        guard let since = step.availability.outageSince else { return endOutage(at: step.now) }
        // The outage that the lease knows has ended if the present one began after its last look.
        if since > heardAt { endOutage(at: since) }
        meetOutage(since: since, hadContact: false)
    }

    /// Whether a call that gives up now does so for want of nodes, whatever they said earlier.
    func isInOutage(_ step: Step) -> Bool { step.availability.outageSince != nil }

    var nextHealthReview: Instant { heardAt + parameters.attemptTimeout }
}
