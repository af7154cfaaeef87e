/// The deletion of a key that nodes still have to confirm, or that ends when the key has expired.
///
/// A lost connection must not leave a key behind. While the connection lives, the release is written behind the request that it
/// undoes. If it breaks, the release is sent once more on the next one (Protocol.md#client-states).
package struct PendingRelease: Hashable, Sendable {
    package let token: LockToken
    /// Tells its answers from those to the lease's other messages.
    package let number: RoundID
    /// How long a caller waits for the release.
    package let confirmedBy: Instant
    /// When the nodes have expired the key anyway.
    package let until: Instant
    /// Whether the lock was held with this token. If not, nothing needs to stay taken.
    package var wasHeld = false
    private let quorum: Quorum
    private let asked: NodeSet
    /// Nodes that have not answered yet.
    package private(set) var owed: NodeSet
    /// Nodes that answered. Whatever they said, the key with this token is gone there.
    package private(set) var answered = NodeSet.empty

    package init(token: LockToken, number: RoundID, to nodes: NodeSet, confirmedBy: Instant, until: Instant, quorum: Quorum) {
        self.token = token
        self.number = number
        // Nobody need wait for a key that has expired.
        self.confirmedBy = min(confirmedBy, until)
        self.until = until
        self.quorum = quorum
        self.owed = nodes
        self.asked = nodes
    }

    package mutating func answer(from node: NodeID) {
        guard owed.contains(node) else { return }
        owed.remove(node)
        answered.insert(node)
    }

    /// The node could not delete the key, so it stays there until it expires.
    package mutating func giveUp(on node: NodeID) {
        owed.remove(node)
    }

    /// Whether all nodes have answered or given up.
    package var isSettled: Bool { owed.isEmpty }

    /// Whether so many nodes have deleted the key that another client can get a quorum.
    package var isConfirmed: Bool {
        quorum.nodes - (asked.count - answered.count) >= quorum.needed
    }
}
