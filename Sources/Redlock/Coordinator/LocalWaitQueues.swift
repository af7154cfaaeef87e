import DequeModule
import RedlockCore

/// A coordinator's `LocalWaitQueue` for each lock that a call is waiting for.
struct LocalWaitQueues {
    private var queues: [LockKey: LocalWaitQueue] = [:]
    /// How many of the queues are in the phase `taken`.
    private var takenCount = 0

    var isEmpty: Bool { queues.isEmpty }

    /// Whether any call waits for a holder, and so for a handover.
    var hasWaiters: Bool { takenCount > 0 }

    /// The call that asks the nodes for all calls that wait for the lock; nil if none waits.
    func head(of key: LockKey) -> LeaseRecord? { queues.isEmpty ? nil : queues[key]?.head }

    /// Appends a call to its lock's queue, and returns what the call does first.
    @discardableResult
    mutating func join(_ record: LeaseRecord) -> LocalWaitQueue.Turn {
        guard let index = queues.index(forKey: record.key) else {
            queues[record.key] = LocalWaitQueue(head: record)
            return .attempt
        }
        queues.values[index].append(record)
        return queues.values[index].turn(of: record)
    }

    /// What a call that was held back does now. If its queue was dissolved, it attempts.
    func turn(of record: LeaseRecord) -> LocalWaitQueue.Turn {
        guard record.loopState.isInWaitQueue, let queue = queues[record.key] else { return .attempt }
        return queue.turn(of: record)
    }

    /// Updates a call's queue after the call has handled an event, and appends the calls that can go on to `unblocked`.
    ///
    /// - Returns: how many calls wait for the lock's holder, if this call has just begun to; nil otherwise.
    mutating func update(after record: LeaseRecord, unblocked: inout Deque<LeaseRecord>) -> Int? {
        let status = record.loopState.status
        if status.isQueuedLocally, !record.loopState.hasFoundLockTaken { return beginWaiting(record, unblocked: &unblocked) }
        guard record.loopState.isInWaitQueue else { return nil }
        // Nobody waits behind a call whose attempts fail for a reason that may be its own, such as a short ttl.
        let retriesAlone = status.isBackingOff && !record.loopState.hasFoundLockTaken
        if status.isHeld || status.isEnded || retriesAlone { remove(record, unblocked: &unblocked) }
        return nil
    }

    private mutating func beginWaiting(_ record: LeaseRecord, unblocked: inout Deque<LeaseRecord>) -> Int? {
        if !record.loopState.isInWaitQueue { join(record) }
        guard let index = queues.index(forKey: record.key) else { return nil }
        if queues.values[index].phase != .taken { takenCount += 1 }
        queues.values[index].beginWaiting(record, unblocked: &unblocked)
        return queues.values[index].waiterCount
    }

    private mutating func remove(_ record: LeaseRecord, unblocked: inout Deque<LeaseRecord>) {
        guard let index = queues.index(forKey: record.key) else { return }
        if queues.values[index].phase == .taken { takenCount -= 1 }
        let isEmpty = queues.values[index].remove(record, unblocked: &unblocked)
        if isEmpty {
            queues.remove(at: index)
        } else if queues.values[index].phase == .taken {
            takenCount += 1
        }
    }
}
