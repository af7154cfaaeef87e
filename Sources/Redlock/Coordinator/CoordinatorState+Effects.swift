import Logging
import RedlockCore
import RedlockNode
import Synchronization

/// Passes events to a lease's `LeaseMachine`, and performs the effects that it returns.
extension CoordinatorState {
    /// Passes one event to a lease's machine, and performs its effects. Must be called inside `tick`.
    ///
    /// - Parameter availability: overrides which nodes the lease may ask.
    mutating func step(_ record: LeaseRecord, _ event: LeaseEvent, at now: Instant, availability: NodeAvailability? = nil) {
        guard record.isOpen else { return }
        nodeGroup.flushAndUpdateAvailabilityIfStale(at: now)
        var availability = availability ?? nodeGroup.availability
        if let since = availability.outageSince { availability.outageSince = max(since, record.outagesCountFrom) }
        if case .woke = event { availability.owingReply = record.nodesOwingReply }
        // Finding the arbiter compares strings, which a call for a free lock must not pay for.
        if record.loopState.status.mayBeTied || event.isRefusal { availability.arbiter = nodeGroup.arbiter }
        effects.removeAll(keepingCapacity: true)
        record.loopState.apply(event, at: now, availability: availability, into: &effects)
        for index in effects.indices { perform(effects[index], of: record, at: now) }
        if record.loopState.status.isEnded { finish(record, at: now) }
        let lengthOfJoinedQueue = leases.settle(record)
        if let lengthOfJoinedQueue, record.role == .lock { metrics?.note(.joinedWaitQueue(length: lengthOfJoinedQueue)) }
        leases.updatePatience(of: record, at: now)
    }

    /// Answers the calls that still wait for a lease that has ended.
    private mutating func finish(_ record: LeaseRecord, at now: Instant) {
        if let since = record.loopState.heldSince {
            metrics(for: record)?.ended(since: since, at: now)
            handoverPolicy.recordHold(
                of: record.key, lasting: now - since, roundTrip: record.loopState.machine.queueRoundTrip,
                atBest: min(nodeGroup.availability.distance, record.loopState.machine.fastestQueueRoundTrip))
        }
        // A failed attempt leaves counters too.
        if record.loopState.machine.parameters.fencing, !shutdown.isOver { sweeps.add(record.key, releasedAt: now) }
        if record.loopState.releases.isEmpty { record.loopState.resumeReleaseCall() }
        while !record.loopState.changeRequests.isEmpty {
            record.loopState.resumeChangeCall(with: .failure(error(.notHeld, record, at: now)))
        }
    }

    private mutating func perform(_ effect: LeaseEffect, of record: LeaseRecord, at now: Instant) {
        switch effect {
        case .send(let request, let nodes, let round):
            if !record.loopState.status.isHeld { noteAcquisitionRequest(request, of: record, at: now) }
            send(request, to: nodes, round: round, of: record, at: now)
        case .release(let token, let nodes, let until):
            sendRelease(of: token, for: record, to: nodes, until: until, at: now)
        case .granted:
            updateStatistics(for: record) { $0.granted += 1 }
            nodeGroup.peers.recordAcquisition()
            record.publishValidity()
            leases.markHeld(record, since: now)
            if !record.loopState.isProvisional { record.cooldown?.recordGrant(at: now, nodeTimeMs: nodeTimeMs(of: now, at: now)) }
            metrics(for: record)?.acquired(record, at: now)
            if record.call?.isSurplus(record) == true { coordinator.submit(.release(record, isUnused: true, nil)) }
            record.answerAcquireCall(with: .success(()), at: now)
        case .failed(let failure):
            let error = error(failure, record, at: now)
            metrics(for: record)?.acquired(record, failure: error.code, at: now)
            record.answerAcquireCall(with: .failure(error), at: now)
        case .extended(let requested):
            updateStatistics(for: record) { $0.extended += 1 }
            metrics(for: record)?.note(.extended(left: record.validUntil - now))
            record.publishValidity()
            record.loopState.lastExtensionFailure = nil
            record.loopState.nodesWithRestoredKey = .empty
            if requested { record.loopState.resumeChangeCall(with: .success(())) }
        case .raised:
            record.publishValidity()
            record.loopState.resumeChangeCall(with: .success(()))
        case .extensionFailed(let failure, let requested):
            noteExtensionFailure(failure, of: record)
            if requested { record.loopState.resumeChangeCall(with: .failure(error(failure, record, at: now))) }
        case .mustStop:
            tellHolderToStop(record, at: now)
        case .lost:
            if record.phase != .released { record.end(.lost) }
            // A refused lease was logged when its holder was told to stop.
            if !record.wasRefusedExtension { warnOfOverrun(of: record) }
        }
    }

    /// Updates the statistics and the trace for a request of a lease that is not held yet.
    private func noteAcquisitionRequest(_ request: NodeRequest, of record: LeaseRecord, at now: Instant) {
        switch request {
        case .acquire, .enqueue:
            record.loopState.nodesWithForeignKey = .empty
            record.journal?.note("attempt", at: now)
        case .raise:
            updateStatistics(for: record) { $0.raised += 1 }
            metrics(for: record)?.note(.raised)
        case .extend, .probeHolder:
            break
        }
    }

    private func noteExtensionFailure(_ failure: ExtensionFailure, of record: LeaseRecord) {
        // These two failures are local, and say nothing about the nodes.
        guard failure != .notHeld, failure != .underWay else { return }
        updateStatistics(for: record) { $0.failedExtensions += 1 }
        metrics(for: record)?.note(.extensionFailed(failure))
        record.loopState.lastExtensionFailure = failure
        // Another client may already hold the lock, so the lease must not look valid to its holder.
        if failure == .refused { record.end(.lost) }
    }

    /// Notifies the lease's observers of the loss, which cancels the body of a `withLock`.
    private func tellHolderToStop(_ record: LeaseRecord, at now: Instant) {
        if record.phase == .held { record.end(.mustStop) }
        let loss = shutdown.hasBegun ? .shutDown : nodeGroup.errors.loss(of: record, at: now)
        note(loss, of: record, at: now)
        let error = shutdown.hasBegun ? record.shutDownErrorOfHolder : nodeGroup.errors.error(.lost, record, at: now).adding("\(loss)")
        record.notifyObservers(of: loss, error: error)
        if record.wasRefusedExtension { warnOfOverrun(of: record) }
    }

    /// Counts a lost lease. Returns false if another lock of its set has been counted instead.
    func count(_ loss: LeaseLoss, of record: LeaseRecord) -> Bool {
        guard record.claimReport(of: .loss) else { return false }
        updateStatistics(for: record) { $0.lost += 1 }
        metrics(for: record)?.note(.lost(loss))
        return true
    }

    /// Counts and logs a lost lease. The log may be the only sign, because a holder may ignore the signal to stop.
    private func note(_ loss: LeaseLoss, of record: LeaseRecord, at now: Instant) {
        guard count(loss, of: record), record.isValid(at: now), !record.wasRefusedExtension else { return }
        logger.log(.warning, "a holder was told to stop before its lease expires", resource: record.resource, reason: "\(loss)")
    }

    private func warnOfOverrun(of record: LeaseRecord) {
        guard record.phase != .released, record.claimReport(of: .overrun) else { return }
        logger.log(
            .warning, "a lease ended before its holder released it; another client may work at the same time",
            resource: record.resource, reason: "\(record.loss ?? .notExtended)")
    }

    /// Where a lease's events are counted; nil for a turnstile.
    func metrics(for record: LeaseRecord) -> MetricsCollector? { record.role == .turnstile ? nil : metrics }

    private func updateStatistics(for record: LeaseRecord, _ change: (inout RedlockStatistics) -> Void) {
        if record.role != .turnstile { coordinator.statistics.withLock { change(&$0) } }
    }

    // MARK: Errors

    private func error(_ failure: AcquireFailure, _ record: LeaseRecord, at now: Instant) -> RedlockError {
        if shutdown.hasBegun { return record.shutDownError }
        guard failure == .contended || failure == .tied else { return nodeGroup.errors.error(failure.code, record, at: now) }
        // A locally queued lease has asked no node, so its error uses what the head of its queue has learned.
        let head = leases.waitQueues.head(of: record.key)?.loopState
        let nodesWithForeignKey = record.loopState.nodesWithForeignKey.union(head?.nodesWithForeignKey ?? .empty)
        let isForeignKey = nodesWithForeignKey.count > configuration.quorum.spare
        let value = record.loopState.blockingValue ?? head?.blockingValue
        if let cooldown = value.flatMap(Cooldown.init(value:)) { return refusal(of: record, by: cooldown, at: now) }
        // Nodes refuse a reader while a writer waits, even if they have no key for a probe to find.
        let isBehindWriter = record.isShared && record.loopState.machine.lastTally?.isRefusedByQuorum == true
        if failure == .tied, !isForeignKey, !isBehindWriter { return nodeGroup.errors.error(failure.code, record, wording: .tie, at: now) }
        let holder = value.flatMap { LockValue($0).name }
        return nodeGroup.errors.error(.contended, record, wording: isForeignKey ? .foreignKey : .held(by: holder), at: now)
    }

    private func error(_ failure: ExtensionFailure, _ record: LeaseRecord, at now: Instant) -> RedlockError {
        if shutdown.hasBegun { return record.shutDownErrorOfHolder }
        let error = nodeGroup.errors.error(failure.code, record, at: now)
        return failure == .refused ? error.adding("\(nodeGroup.errors.refusedLoss(of: record, at: now))") : error
    }
}
