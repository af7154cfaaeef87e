package import RedlockCore

/// The name and the rank of a lease in the wait queue of a lock (Protocol.md#wait-queue).
package struct QueuePosition: Hashable, Sendable {
    /// The lease's name in the queue: the ID of the client's handover channel, and the ID of the lease. It has the form
    /// of a token, but is never stored as a lock's value.
    package let member: LockToken
    /// When the lease first requested the lock, in milliseconds by the nodes' clocks. The queue is sorted by this time.
    package let since: Int64
    /// Whether the client is subscribed to its handover channel on the node. If not, it has to poll.
    package var listens = false

    package init(inbox: UInt64, lease: UInt32, since: Int64) {
        member = LockToken(high: inbox, low: UInt64(lease))
        self.since = since
    }

    /// The `KIND` argument of the enqueue script, which `LockScripts+WaitQueue.swift` describes.
    enum EntryKind: Int64 { case pollingWriter = 0, pollingReader = 2, subscribedReader = 3, subscribedWriter = 5 }

    func entryKind(isShared: Bool) -> EntryKind {
        switch (isShared: isShared, isSubscribed: listens) {
        case (isShared: false, isSubscribed: false): .pollingWriter
        case (isShared: true, isSubscribed: false): .pollingReader
        case (isShared: true, isSubscribed: true): .subscribedReader
        case (isShared: false, isSubscribed: true): .subscribedWriter
        }
    }
}
