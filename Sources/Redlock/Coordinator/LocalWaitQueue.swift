import DequeModule
import RedlockCore

/// The calls of one client that wait for the same lock, in the order of their arrival.
///
/// Only the head is enqueued at the nodes, so a thousand waiting calls load them no more than one does. When the head
/// gets the lock or gives up, the next call is promoted. Consecutive shared requests are promoted together.
struct LocalWaitQueue {
    /// The most requests for a shared lock that leave the client's local queue together with its new head and
    /// enqueue at the nodes. The number is limited because each of them sends requests to the nodes.
    private static let sharedBatchLimit = 64

    /// The lease that is enqueued at the nodes for this queue. Of several shared requests that were promoted together, the last.
    private(set) var head: LeaseRecord
    private var others = LeaseQueue(.waitQueue)

    init(head: LeaseRecord) {
        self.head = head
        head.runtime.isInWaitQueue = true
    }

    var count: Int { others.count + 1 }

    mutating func append(_ record: LeaseRecord) { others.append(record) }

    /// Removes a lease. If it was the head, appends the leases that may now enqueue at the nodes to `promoted`.
    ///
    /// - Returns: whether the queue is empty, and must be discarded.
    mutating func remove(_ record: LeaseRecord, promotingInto promoted: inout Deque<LeaseRecord>) -> Bool {
        guard head === record else {
            others.remove(record)
            return false
        }
        record.runtime.isInWaitQueue = false
        guard var next = others.popFirst() else { return true }
        var batchSize = 0
        while next.isShared, batchSize < Self.sharedBatchLimit, let following = others.popFirst(if: \.isShared) {
            promoted.append(next)
            next = following
            batchSize += 1
        }
        next.runtime.isInWaitQueue = true
        head = next
        promoted.append(next)
        return false
    }
}
