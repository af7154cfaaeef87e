/// One of the N nodes, by its position in the configuration.
package struct NodeID: Hashable, Comparable, Sendable {
    package let index: Int

    package init(_ index: Int) { self.index = index }

    package static func < (a: NodeID, b: NodeID) -> Bool { a.index < b.index }
}

/// A set of nodes as a bit mask, which needs no allocation.
package struct NodeSet: Hashable, Sendable {
    /// The largest number of nodes. Redlock is meant for 3, 5 or 7.
    package static let capacity = 32

    package var bits: UInt32

    package init(bits: UInt32 = 0) { self.bits = bits }
    package init(_ nodes: some Sequence<NodeID>) {
        self.init()
        for node in nodes { insert(node) }
    }

    package static let empty = NodeSet()

    /// The set of the first `count` nodes, which is all nodes of a configuration with that many.
    package static func all(_ count: Int) -> NodeSet { NodeSet(bits: count >= capacity ? .max : (1 << UInt32(count)) - 1) }

    package var count: Int { bits.nonzeroBitCount }
    package var isEmpty: Bool { bits == 0 }

    package func contains(_ node: NodeID) -> Bool { bits & (1 << UInt32(node.index)) != 0 }
    package mutating func insert(_ node: NodeID) { bits |= 1 << UInt32(node.index) }
    package mutating func remove(_ node: NodeID) { bits &= ~(1 << UInt32(node.index)) }

    package func union(_ other: NodeSet) -> NodeSet { NodeSet(bits: bits | other.bits) }
    package func intersection(_ other: NodeSet) -> NodeSet { NodeSet(bits: bits & other.bits) }
    package func subtracting(_ other: NodeSet) -> NodeSet { NodeSet(bits: bits & ~other.bits) }
    package func isDisjoint(with other: NodeSet) -> Bool { bits & other.bits == 0 }
    package func isSubset(of other: NodeSet) -> Bool { bits & ~other.bits == 0 }
}

extension NodeSet: Sequence, IteratorProtocol {
    /// Removes and returns the node with the lowest index.
    package mutating func next() -> NodeID? {
        guard bits != 0 else { return nil }
        let index = bits.trailingZeroBitCount
        bits &= bits &- 1
        return NodeID(index)
    }
}
