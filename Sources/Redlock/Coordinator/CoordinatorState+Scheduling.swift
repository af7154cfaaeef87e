import DequeModule
import RedlockCore
import RedlockNode

/// Decides when each lease acts next: once the nodes have capacity for its attempt, at its deadline, or when
/// its turn in a queue has come.
extension CoordinatorState {
    // MARK: Attempts

    /// Begins a lease's next attempt, or postpones it while the client connects or the nodes are overloaded.
    ///
    /// An attempt that began anyway would spend its timeout and its validity in the nodes' input queues.
    mutating func attempt(_ record: LeaseRecord, at now: Instant) {
        if record.loopState.machine.attempts == 0 { nodeGroup.peers.callWillAttempt(at: now) }
        if leases.postponed.isEmpty, requests.paced.isEmpty, nodeGroup.flushToMakeRoom(at: now) {
            beginAttempt(record, at: now)
        } else {
            leases.postpone(record)
        }
    }

    /// Begins the postponed attempts, oldest first, for as long as the nodes have capacity, or for one slice of time.
    mutating func beginPostponedAttempts() {
        guard !leases.postponed.isEmpty, requests.paced.isEmpty else { return }
        let start = environment.now()
        var now = start
        while canSendMore(since: start, at: now), let record = leases.postponed.popFirst() {
            beginAttempt(record, at: now)
            now = environment.now()
        }
    }

    /// Whether there is time, and room at the nodes, for the next request of a queue that has been worked on since `start`.
    mutating func canSendMore(since start: Instant, at now: Instant) -> Bool {
        guard slicer.allowsWork(since: start, at: now) else { return false }
        return nodeGroup.flushToMakeRoom(at: now)
    }

    private mutating func beginAttempt(_ record: LeaseRecord, at now: Instant, availability: NodeAvailability? = nil) {
        let token = tokens.next()
        let isFirst = record.loopState.machine.attempts == 0
        let event: LeaseEvent = isFirst ? .started(token: token, seed: jitter.next()) : .woke(fresh: token)
        step(record, event, at: now, availability: availability)
    }

    // MARK: Deadlines

    /// Does what is due for a lease whose deadline has come: drops or resends its releases, counts its delayed grants,
    /// and begins its attempt or wakes its state machine.
    mutating func wake(_ record: LeaseRecord, at now: Instant) {
        record.loopState.dropExpiredReleases(at: now)
        resendDueReleases(of: record, at: now)
        warnIfCooldownIsMissing(of: record, at: now)
        deliverDueGrants(to: record, at: now)
        if record.isHeldBack, now >= record.waitsUntil {
            // Nobody knows yet whether the lock is taken, so the call must not give up without asking the nodes.
            attempt(record, at: now)
        } else if record.loopState.isPostponed, now >= record.latestStart {
            leases.postponed.remove(record)
            nodeGroup.peers.stopHoldingAttempts()
            // If the nodes are still overloaded, the attempt asks none of them and fails. It would only delay other requests.
            beginAttempt(record, at: now, availability: nodeGroup.flushToMakeRoom(at: now) ? nil : .nobody)
        } else if !record.loopState.isPostponed, let wakeAt = record.wakeAt, now >= wakeAt {
            wakeMachine(of: record, at: now)
        } else {
            leases.reschedule(record)
        }
    }

    private mutating func wakeMachine(of record: LeaseRecord, at now: Instant) {
        if record.loopState.status.isBackingOff {
            attempt(record, at: now)
        } else if mustAskBeforeGivingUp(record, at: now) {
            promoteToHead(record, at: now)
        } else {
            record.loopState.machine.isCallStalled = record.loopState.isProvisional && record.call?.isStalled(at: now) == true
            let token = tokens.next()
            let availability: NodeAvailability? = isBehindRejectedHead(record, at: now) ? .nobody : nil
            step(record, .woke(fresh: token), at: now, availability: availability)
        }
    }

    /// Whether a locally queued lease is out of time, and nobody knows whether its lock still has a holder.
    ///
    /// A head that backs off has no entry in the nodes' queues, so the lock may have been free since its last attempt.
    private func mustAskBeforeGivingUp(_ record: LeaseRecord, at now: Instant) -> Bool {
        guard record.loopState.status.isQueuedLocally, now >= record.waitsUntil, !shutdown.hasBegun else { return false }
        guard let head = leases.waitQueues.head(of: record.key), !head.loopState.machine.lacksQuorum else { return false }
        guard head.loopState.status.isBackingOff || head.loopState.machine.isGivingWay else { return false }
        return record.loopState.machine.outage == nil && nodeGroup.health.outageSince == nil
    }

    /// Whether a lease is locally queued behind a head that gets errors from otherwise healthy nodes.
    ///
    /// Nodes can fail for one lock alone, as when an ACL forbids its key. Their health does not show that, and a queued
    /// lease sends nothing, so it takes the head's reason for giving up.
    private mutating func isBehindRejectedHead(_ record: LeaseRecord, at now: Instant) -> Bool {
        guard record.loopState.status.isQueuedLocally, let head = leases.waitQueues.head(of: record.key)?.loopState.machine else {
            return false
        }
        // Answers that were merely lost say nothing about the nodes now.
        guard head.lacksQuorum, head.lastTally?.failed.isEmpty == false else { return false }
        nodeGroup.flushAndUpdateAvailabilityIfStale(at: now)
        return nodeGroup.health.outageSince == nil
    }

    // MARK: Turns

    /// Lets a call that has not asked the nodes yet do what its `LocalWaitQueue` says.
    mutating func take(_ turn: LocalWaitQueue.Turn, of record: LeaseRecord, at now: Instant) {
        switch turn {
        case .attempt: attempt(record, at: now)
        case .holdBack: leases.reschedule(record)
        case .queue: step(record, .queuedLocally(seed: jitter.next()), at: now)
        }
    }

    /// Resumes the leases that no longer have to wait: calls that were held back, new heads of wait queues, leases
    /// with a reservation to claim, and leases whose holder has requested another extension.
    mutating func resumeUnblockedLeases() {
        while let record = leases.nextUnblocked() { resume(record, at: environment.now()) }
    }

    private mutating func resume(_ record: LeaseRecord, at now: Instant) {
        if record.isHeldBack {
            take(leases.waitQueues.turn(of: record), of: record, at: now)
        } else if record.loopState.status.isQueuedLocally {
            promoteToHead(record, at: now)
        } else if record.loopState.status.mustClaim {
            step(record, .woke(fresh: tokens.next()), at: now)
        } else {
            beginNextChange(of: record, at: now)
        }
    }

    /// Lets the new head of a local wait queue enqueue at the nodes.
    private mutating func promoteToHead(_ record: LeaseRecord, at now: Instant) {
        guard !shutdown.hasBegun else { return }
        nodeGroup.handovers.open(on: coordinator)
        // All clients order the queue by the nodes' clocks.
        record.loopState.waitsSince = nodeTimeMs(of: record.startedAt, at: now)
        if handoverPolicy.usesReservation(record) { record.loopState.machine.useReservations(of: HandoverPolicy.reservationTTL) }
        step(record, .promotedToHead(fresh: tokens.next()), at: now)
    }

    /// Begins the oldest of the holder's `changeRequests`, unless one is in flight.
    mutating func beginNextChange(of record: LeaseRecord, at now: Instant) {
        guard let next = record.loopState.changeRequests.first, !record.loopState.status.isExtending else { return }
        step(record, next.event, at: now)
    }
}
