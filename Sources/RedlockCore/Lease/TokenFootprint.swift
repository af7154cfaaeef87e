/// The nodes that may have stored one token, as a key or in a wait queue. Only they get a rejected release again.
///
/// A node that fails every request would otherwise collect one `PendingRelease` for each attempt. Nodes answer in order,
/// so when one rejects a release, its votes on that token's requests are known.
package struct TokenFootprint: Hashable, Sendable {
    /// The round in which the token was first requested.
    package let firstRound: RoundID
    /// The nodes that were asked to store the token, and have answered nothing but errors since.
    private var untouched: NodeSet
    /// Whether the token may be in a wait queue. If not, its release needs no permissions for the queue.
    package var mayBeQueued = true

    /// The footprint that rules out no node.
    package static let unknown = TokenFootprint(requestedIn: RoundID(0), from: .empty)

    package init(requestedIn round: RoundID, from nodes: NodeSet) {
        firstRound = round
        untouched = nodes
    }

    /// Records that a node has executed a request of the lease, or that its reply was lost.
    package mutating func insert(_ node: NodeID, answering round: RoundID) {
        if !round.isBefore(firstRound) { untouched.remove(node) }
    }

    package func contains(_ node: NodeID) -> Bool { !untouched.contains(node) }
}
