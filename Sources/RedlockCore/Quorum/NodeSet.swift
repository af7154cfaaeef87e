/// One of the N nodes, by its position in the configuration.
@usableFromInline
package struct NodeID: Hashable, Comparable, Sendable {
    @usableFromInline package let index: Int

    @inlinable package init(_ index: Int) { self.index = index }

    @inlinable package static func < (a: NodeID, b: NodeID) -> Bool { a.index < b.index }
}

/// A set of nodes as a bit mask, which needs no allocation. Inlinable, because other modules use it for every reply.
@usableFromInline
package struct NodeSet: Hashable, Sendable {
    /// The largest number of nodes. Redlock is meant for 3, 5 or 7.
    @inlinable package static var capacity: Int { 32 }

    @usableFromInline package var bits: UInt32

    @inlinable package init(bits: UInt32 = 0) { self.bits = bits }
    @inlinable package init(_ nodes: some Sequence<NodeID>) {
        self.init()
        for node in nodes { insert(node) }
    }

    @inlinable package static var empty: NodeSet { NodeSet() }

    /// The set of the first `count` nodes, which is all nodes of a configuration with that many.
    @inlinable package static func all(_ count: Int) -> NodeSet { NodeSet(bits: count >= capacity ? .max : (1 << UInt32(count)) - 1) }

    @inlinable package var count: Int { bits.nonzeroBitCount }
    @inlinable package var isEmpty: Bool { bits == 0 }

    @inlinable package func contains(_ node: NodeID) -> Bool { bits & (1 << UInt32(node.index)) != 0 }
    @inlinable package mutating func insert(_ node: NodeID) { bits |= 1 << UInt32(node.index) }
    @inlinable package mutating func remove(_ node: NodeID) { bits &= ~(1 << UInt32(node.index)) }

    @inlinable package func union(_ other: NodeSet) -> NodeSet { NodeSet(bits: bits | other.bits) }
    @inlinable package func intersection(_ other: NodeSet) -> NodeSet { NodeSet(bits: bits & other.bits) }
    @inlinable package func subtracting(_ other: NodeSet) -> NodeSet { NodeSet(bits: bits & ~other.bits) }
    @inlinable package func isDisjoint(with other: NodeSet) -> Bool { bits & other.bits == 0 }
    @inlinable package func isSubset(of other: NodeSet) -> Bool { bits & ~other.bits == 0 }
}

extension NodeSet: Sequence, IteratorProtocol {
    /// Removes and returns the node with the lowest index.
    @inlinable package mutating func next() -> NodeID? {
        guard bits != 0 else { return nil }
        let index = bits.trailingZeroBitCount
        bits &= bits &- 1
        return NodeID(index)
    }
}
