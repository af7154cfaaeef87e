/// How many nodes must grant a lock: always more than half.
///
/// The number cannot be configured. Locks are safe because any two quorums share a node (Protocol.md#why-it-is-safe).
package struct Quorum: Hashable, Sendable {
    // Stored in one byte, because every round of every lease has a copy.
    private let count: UInt8

    package init(nodes: Int) { count = UInt8(clamping: nodes) }

    /// N, the number of configured nodes, whether up or down.
    package var nodes: Int { Int(count) }

    /// The size of a quorum, ⌊N/2⌋ + 1: 1 of 1, 2 of 2, 2 of 3, 3 of 4, 3 of 5.
    package var needed: Int { nodes / 2 + 1 }

    /// How many nodes may fail without making a quorum impossible.
    package var spare: Int { nodes - needed }

    package var everyone: NodeSet { .all(nodes) }
}
