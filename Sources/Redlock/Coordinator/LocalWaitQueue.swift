import DequeModule
import RedlockCore

/// The calls of one client that wait for the same lock, from their arrival until they get it or give up.
///
/// **Problem.** If each call asked the nodes, a later one could arrive just after the holder's release and overtake an
/// earlier one. A thousand waiting calls would also load the nodes a thousand times.
///
/// **Idea.** Only the head asks. It first makes a plain attempt, because most locks are free, and later calls are
/// *held back* until its result. If the lock is taken, the head enqueues at the nodes, and the others take its place in
/// turn. If too few nodes answer, the queue is dissolved: in turn, each call would wait for the timeouts of all calls
/// before it. A call joins again when it is refused. Consecutive readers do not exclude each other, and ask together.
///
/// A client without scripts has no entries at the nodes, and so no local queue either. Each of its calls asks the nodes.
///
/// **Example.** A, B and C arrive, and A attempts. A is granted, so B enqueues at the nodes, and C waits behind B.
struct LocalWaitQueue {
    /// The most readers that enqueue at the nodes together with a new head. Each of them loads the nodes.
    private static let sharedBatchLimit = 64

    /// What the calls in a queue know about their lock.
    enum Phase {
        /// Only readers have arrived, and all of them make their first attempts.
        case readersAsking
        /// The result of a first attempt is awaited.
        case asking
        /// The lock has a holder, in this client or another.
        case taken
    }

    /// What a call does before it has asked the nodes.
    enum Turn { case attempt, holdBack, queue }

    private(set) var phase: Phase
    /// The oldest call. Stored inline, so that a call for a free lock allocates nothing.
    private(set) var head: LeaseRecord
    private var others = LeaseQueue(.waitQueue)
    /// How many of the calls have found the lock taken, for the metrics.
    private(set) var waiterCount = 0

    init(head: LeaseRecord) {
        self.head = head
        head.loopState.isInWaitQueue = true
        phase = head.isShared ? .readersAsking : .asking
    }

    mutating func append(_ record: LeaseRecord) {
        others.append(record)
        if phase == .readersAsking, !record.isShared { phase = .asking }
    }

    func turn(of record: LeaseRecord) -> Turn {
        switch phase {
        case .readersAsking: .attempt
        case .asking: head === record ? .attempt : .holdBack
        case .taken: .queue
        }
    }

    /// Records that a call of the queue has begun to wait for the lock's holder. The calls that can now go on are
    /// appended to `unblocked`, here and in `remove`.
    mutating func beginWaiting(_ record: LeaseRecord, unblocked: inout Deque<LeaseRecord>) {
        record.loopState.hasFoundLockTaken = true
        waiterCount += 1
        markTaken(unblocked: &unblocked)
        if head === record { unblocked.append(record) }
    }

    /// Removes a call that has got the lock, has given up, or retries on its own.
    ///
    /// - Returns: whether the queue is empty, and must be discarded.
    mutating func remove(_ record: LeaseRecord, unblocked: inout Deque<LeaseRecord>) -> Bool {
        if head === record, others.isEmpty {
            record.loopState.isInWaitQueue = false
            return true
        }
        if head === record, phase != .taken, record.loopState.machine.lastFailure == .unreachable {
            dissolve(unblocked: &unblocked)
            return true
        }
        if record.loopState.hasFoundLockTaken { waiterCount -= 1 }
        if phase == .asking, record.loopState.status.isHeld { markTaken(unblocked: &unblocked) }
        if head === record {
            advance(unblocked: &unblocked)
        } else if record.loopState.status.isBackingOff {
            others.removeWithSlot(record)
        } else {
            others.remove(record)
        }
        return false
    }

    private mutating func markTaken(unblocked: inout Deque<LeaseRecord>) {
        guard phase != .taken else { return }
        phase = .taken
        unblocked.append(contentsOf: others.all.filter(\.isHeldBack))
    }

    private mutating func dissolve(unblocked: inout Deque<LeaseRecord>) {
        head.loopState.isInWaitQueue = false
        while let record = others.popFirst() {
            if record.isHeldBack { unblocked.append(record) }
        }
    }

    /// Replaces the head. Of several queued readers, all but the last leave the queue, and enqueue at the nodes beside it.
    private mutating func advance(unblocked: inout Deque<LeaseRecord>) {
        guard var next = others.popFirst() else { return }
        head.loopState.isInWaitQueue = false
        var batchSize = 0
        while next.isQueuedReader, batchSize < Self.sharedBatchLimit, let following = others.popFirst(if: \.isQueuedReader) {
            unblocked.append(next)
            next = following
            batchSize += 1
        }
        waiterCount -= batchSize
        next.loopState.isInWaitQueue = true
        head = next
        unblocked.append(next)
    }
}

extension LeaseRecord {
    /// Whether the call has not asked the nodes, because its `LocalWaitQueue` awaits the result of an earlier call.
    var isHeldBack: Bool { loopState.status.isIdle && !loopState.isPostponed }

    fileprivate var isQueuedReader: Bool { isShared && loopState.status.isQueuedLocally }
}
