package import RedlockCore

/// A lease's place in the line for a lock.
package struct QueuePosition: Hashable, Sendable {
    /// Names the place: the client's inbox and the lease. It has the form of a token, but no lock ever holds it.
    package let member: LockToken
    /// When the lease first asked for the lock, in milliseconds by the clocks of the nodes.
    package let since: Int64
    /// Whether the node can tell the client at once that it has the lock.
    package var listens = false

    package init(inbox: UInt64, lease: UInt32, since: Int64) {
        member = LockToken(high: inbox, low: UInt64(lease))
        self.since = since
    }
}
