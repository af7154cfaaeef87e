/// The number of a round. It keeps an answer to an earlier round from being counted in a later one.
package struct RoundID: Hashable, Sendable {
    package var number: UInt32

    package init(_ number: UInt32) { self.number = number }

    package var next: RoundID { RoundID(number &+ 1) }

    /// The numbers begin again from 0 after the largest one.
    func isBefore(_ other: RoundID) -> Bool { Int32(bitPattern: number &- other.number) < 0 }
}

/// Counts the votes of one round, and says whether it is decided.
///
/// A node's first answer is final. Answers of nodes that were not asked are ignored.
package struct VotingRound: Hashable, Sendable {
    /// The largest fencing token that was proposed, and the nodes that proposed it.
    package private(set) var fence: UInt64 = 0
    package private(set) var fenceHolders = NodeSet.empty

    /// Nodes the request was written to.
    package let asked: NodeSet
    package private(set) var granted = NodeSet.empty
    package private(set) var refused = NodeSet.empty
    package private(set) var failed = NodeSet.empty
    package private(set) var unknown = NodeSet.empty
    /// Those of the failed nodes whose votes no client counts.
    package private(set) var ignored = NodeSet.empty

    package let id: RoundID
    package let quorum: Quorum
    /// Whether this round needs fencing tokens. A grant without one is then worthless.
    package let fenced: Bool
    /// Whether the client stands in line. A refusal then means "not yet", and a grant may follow.
    package let isInWaitQueue: Bool

    package init(id: RoundID, quorum: Quorum, asked: NodeSet, fenced: Bool = false, isInWaitQueue: Bool = false) {
        self.id = id
        self.quorum = quorum
        self.fenced = fenced
        self.isInWaitQueue = isInWaitQueue
        self.asked = asked
    }

    package enum Outcome: Hashable, Sendable { case pending, won, lost }

    /// Won with the votes of a quorum. Lost as soon as a quorum is impossible.
    package var outcome: Outcome {
        if granted.count >= quorum.needed { return .won }
        return granted.count + outstanding.count + (isInWaitQueue ? refused.count : 0) < quorum.needed ? .lost : .pending
    }

    /// Nodes that have not answered yet.
    package var outstanding: NodeSet {
        asked.subtracting(granted.union(refused).union(failed).union(unknown))
    }

    /// Whether a quorum has said who has the lock.
    var isAnswered: Bool { granted.count + refused.count >= quorum.needed }

    /// Nodes that may store our key: all that were asked, except those that refused for good.
    package var mayHold: NodeSet { isInWaitQueue ? asked : asked.subtracting(refused) }

    /// Whether a lost round means that nodes were down. Otherwise, another client's lock was in the way.
    package var isOutage: Bool { quorum.nodes - granted.count - refused.count - outstanding.count > quorum.spare }

    package mutating func record(_ vote: Vote, from node: NodeID) {
        if isInWaitQueue, refused.contains(node), case .granted = vote { refused.remove(node) }
        guard outstanding.contains(node) else { return }
        switch vote {
        case .granted(0) where fenced:
            failed.insert(node)
        case .granted(let proposal):
            let isWon = granted.count >= quorum.needed
            granted.insert(node)
            // Others may know the fencing token already.
            guard !isWon else { return }
            if proposal > fence { (fence, fenceHolders) = (proposal, .empty) }
            if proposal == fence { fenceHolders.insert(node) }
        case .restored: granted.insert(node)
        case .refused: refused.insert(node)
        case .failed, .found: failed.insert(node)
        case .ignored:
            failed.insert(node)
            ignored.insert(node)
        case .unknown: unknown.insert(node)
        }
    }

    /// Whether a quorum refused. For an extension this proves that the lock was taken away.
    package var isRefusedByQuorum: Bool { refused.count >= quorum.needed }

    /// Whether the missing answers can still complete a quorum of refusals.
    package var mayBeRefusedByQuorum: Bool { refused.count + outstanding.count >= quorum.needed }

    /// Ends the round: nodes that have not answered are `unknown`.
    package mutating func close() {
        unknown = unknown.union(outstanding)
    }
}
