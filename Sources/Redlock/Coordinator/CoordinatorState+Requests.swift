import Logging
import NIOCore
import RedlockCore
import RedlockNode

/// Handles the requests of callers.
extension CoordinatorState {
    mutating func accept(_ request: CoordinatorRequest, at now: Instant) {
        switch request {
        case .acquire(let record, let waiter): acquire(record, waiter, at: now)
        case .cancel(let record): cancel(record, at: now)
        case .change(let record, let change, let waiter): self.change(record, change, waiter, at: now)
        case .release(let record, let isUnused, let waiter):
            if isUnused, record.runtime.isOpen { record.runtime.isUnused = true }
            release(record, waiter, at: now)
        case .drop(let record):
            guard record.runtime.isOpen else { return }
            logger.log(
                .warning, "a lease was dropped without a release; it is released now, in the background", resource: record.resource)
            release(record, nil, at: now)
        case .whenWritten(let waiter): eventLoop.execute { waiter.resume() }  // after the flush of this tick
        case .note(let event): observer?.note(event)
        case .shutDown(let grace, let waiter): shutDown(within: grace, waiter, at: now)
        }
    }

    private mutating func acquire(_ record: LeaseRecord, _ waiter: SuspendedCall<Result<Void, RedlockError>>, at now: Instant) {
        guard !closing.hasBegun else { return waiter.resume(returning: .failure(record.shutDownError)) }
        guard !record.runtime.isCancelled else { return waiter.resume(returning: .failure(nodeGroup.error(.cancelled, record, at: now))) }
        record.runtime.acquirer = waiter
        leases.insert(record)
        observer?.asked()
        guard record.runtime.machine.parameters.queues else { return attempt(record, at: now) }
        if leases.first(in: record.key) != nil, !leases.firstAttempts.contains(record.key) {
            step(record, .queuedLocally(seed: jitter.next()), at: now)
        } else if leases.firstAttempts.join(record) {
            attempt(record, at: now)
        } else {
            leases.plan(record)
        }
    }

    private mutating func cancel(_ record: LeaseRecord, at now: Instant) {
        // The request may not have arrived yet. `acquire` will find this mark.
        record.runtime.isCancelled = true
        leases.postponed.remove(record)
        step(record, .cancelled, at: now)
    }

    private mutating func change(
        _ record: LeaseRecord, _ change: LeaseEvent, _ waiter: SuspendedCall<Result<Void, RedlockError>>, at now: Instant
    ) {
        guard record.runtime.isOpen, !closing.hasBegun else {
            let reason = closing.hasBegun ? record.shutDownError : nodeGroup.error(.lost, record, at: now)
            return waiter.resume(returning: .failure(reason))
        }
        record.runtime.extenders.append((change, waiter))
        beginExtension(record, at: now)
    }

    private mutating func release(_ record: LeaseRecord, _ waiter: SuspendedCall<Void>?, at now: Instant) {
        // If two tasks release a lease at once, the second finds that it has ended.
        guard record.runtime.isOpen else {
            waiter?.resume()
            return
        }
        record.runtime.releaser = waiter
        record.markReleased(at: now)
        record.tell(nil)
        step(record, .releaseRequested, at: now)
    }
}
