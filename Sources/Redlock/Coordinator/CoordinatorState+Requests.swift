import DequeModule
import Logging
import NIOCore
import RedlockCore
import RedlockNode

/// Handles the requests that callers post to the mailbox.
extension CoordinatorState {
    /// Handles the mailbox's requests in one tick, or in several if replies must be read in between.
    mutating func drainMailbox() {
        guard !slicer.isYielding else { return }
        tick { state in
            let hadLeftovers = state.requests.refill(from: state.mailbox)
            while !state.requests.isEmpty {
                let now = state.environment.now()
                let start = state.requests.busySince ?? now
                guard state.slicer.allowsWork(since: start, at: now) else { return }
                state.requests.busySince = start
                for _ in 0..<state.requests.nextChunkSize {
                    if let request = state.requests.popFirstUnlessPaced() { state.accept(request, at: now) }
                }
            }
            if hadLeftovers { state.coordinator.onLoop { $0.drainMailbox() } }
        }
    }

    /// Handles paced requests for as long as the nodes have capacity, or for one slice of time.
    mutating func acceptPacedRequests() {
        guard !requests.paced.isEmpty else { return }
        let start = environment.now()
        var now = start
        // After a shutdown has begun, no lease is extended, and the releases must be sent before the connections close.
        while shutdown.hasBegun || canSendMore(since: start, at: now), let request = requests.paced.popFirst() {
            accept(request, at: now)
            now = environment.now()
        }
    }

    private mutating func accept(_ request: consuming CoordinatorRequest, at now: Instant) {
        switch consume request {
        case .acquire(let record, let call):
            acquire(record, call, at: now)
        case .cancel(let record):
            cancel(record, at: now)
        case .beginHold(let records, let limit, let reports, let call):
            beginHold(of: records, limitedTo: limit, sharing: reports, at: now)
            call.resume()
        case .change(let record, let event, let call):
            requestChange(event, of: record, call, at: now)
        case .release(let record, let isUnused, let call):
            if isUnused, record.isOpen { record.loopState.isUnused = true }
            release(record, call, at: now)
        case .drop(let record):
            drop(record, at: now)
        case .whenWritten(_, let call):
            // The next task of the event loop runs after this tick's flush.
            eventLoop.execute { call.resume() }
        case .poll(let poll):
            nodeGroup.enqueue(poll, at: now)
        case .note(let event):
            metrics?.note(event)
        case .countWaiting(let change):
            metrics?.countWaiting(change)
        case .shutDown(let grace, let awaitsBodies, let call):
            shutDown(within: grace, awaitingBodies: awaitsBodies, call, at: now)
        }
    }

    /// Admits a call: it makes an attempt at once, unless it must wait behind earlier calls for the same lock.
    private mutating func acquire(_ record: LeaseRecord, _ call: SuspendedCall<Result<Void, RedlockError>>, at now: Instant) {
        guard !shutdown.hasBegun else { return call.resume(returning: .failure(record.shutDownError)) }
        guard !record.loopState.isCancelled else {
            return call.resume(returning: .failure(nodeGroup.errors.error(.cancelled, record, at: now)))
        }
        record.loopState.acquireCall = call
        record.call?.beginRequest()
        leases.insert(record)
        metrics(for: record)?.asked(record)
        let turn = record.loopState.machine.parameters.queues ? leases.waitQueues.join(record) : .attempt
        switch record.loopState.followUp.take() {
        case nil:
            // A turnstile is expected to have a holder, so its request saves the round trip of a plain attempt.
            take(record.role == .turnstile && canEnqueue(record, at: now) ? .queue : turn, of: record, at: now)
        case .notify(let notify):
            take(turn, of: record, at: now)
            notify()
        case .release(let predecessor) where canEnqueue(record, at: now):
            take(.queue, of: record, at: now)
            resumeUnblockedLeases()
            release(predecessor, nil, at: environment.now())
        case .release(let predecessor):
            release(predecessor, nil, at: now)
            take(turn, of: record, at: now)
        }
    }

    private mutating func canEnqueue(_ record: LeaseRecord, at now: Instant) -> Bool {
        nodeGroup.flushAndUpdateAvailabilityIfStale(at: now)
        let nodes = nodeGroup.availability.canEnqueue.intersection(nodeGroup.availability.reachable)
        return record.loopState.machine.parameters.queues && nodes.count >= configuration.quorum.needed
    }

    private mutating func cancel(_ record: LeaseRecord, at now: Instant) {
        // A cancellation can overtake its request in the mailbox, so `acquire` checks this flag.
        record.loopState.isCancelled = true
        leases.postponed.remove(record)
        step(record, .cancelled, at: now)
    }

    /// Starts `maximumHold` and `atLeast` for the locks of a set, unless one has ended, so that the call cannot return them.
    private func beginHold(of records: [LeaseRecord], limitedTo limit: Nanoseconds?, sharing reports: SetReports, at now: Instant) {
        guard records.allSatisfy({ $0.phase == .held && $0.isValid(at: now) }) else { return }
        let timeMs = nodeTimeMs(of: now, at: now)
        for record in records {
            record.loopState.isProvisional = false
            record.loopState.setReports = reports
            record.cooldown?.recordGrant(at: now, nodeTimeMs: timeMs)
            if let limit { record.loopState.machine.limitHold(until: now + limit) }
        }
    }

    /// Queues a holder's request for an extension or a larger fencing token, and begins it unless another is in flight.
    private mutating func requestChange(
        _ event: LeaseEvent, of record: LeaseRecord, _ call: SuspendedCall<Result<Void, RedlockError>>, at now: Instant
    ) {
        guard record.isOpen, !shutdown.hasBegun else {
            let reason = shutdown.hasBegun ? record.shutDownErrorOfHolder : nodeGroup.errors.error(.lost, record, at: now)
            return call.resume(returning: .failure(reason))
        }
        record.call?.expectNextStep(after: now)
        record.loopState.changeRequests.append((event, call))
        beginNextChange(of: record, at: now)
    }

    private mutating func release(_ record: LeaseRecord, _ call: SuspendedCall<Void>?, at now: Instant) {
        // If two tasks release a lease at once, the second finds that it has ended.
        guard record.isOpen else {
            call?.resume()
            return
        }
        record.loopState.awaitRelease(by: call)
        record.markReleased(at: now)
        record.notifyObservers(of: nil)
        step(record, .releaseRequested, at: now)
    }

    /// Ends a lease whose `Lease` object is gone. Its work may go on, as after `guard try await tryAcquire(name) != nil`, so
    /// the lock stays taken for the rest of the validity.
    private mutating func drop(_ record: LeaseRecord, at now: Instant) {
        guard record.isOpen else { return }
        if record.claimReport(of: .drop) {
            logger.log(
                .warning,
                "a lease was dropped without a release, so its lock is left to expire; release it, and use `atLeast` to keep the lock held",
                resource: record.resource)
        }
        // No caller has seen a provisional lease, and a cooldown that outlasts the validity keeps others out as well as the keys.
        if record.loopState.isProvisional || record.cooldown?.lasts(until: record.validUntil) == true {
            return release(record, nil, at: now)
        }
        record.end(.lost)
        record.notifyObservers(of: nil)
        step(record, .dropped, at: now)
    }
}
