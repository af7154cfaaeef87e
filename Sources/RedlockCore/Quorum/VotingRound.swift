/// Identifies a round of a lease, so that a late answer to one round is never counted in the next.
package struct RoundID: Hashable, Sendable {
    package var number: UInt32

    package init(_ number: UInt32) { self.number = number }

    package var next: RoundID { RoundID(number &+ 1) }

    /// Whether this round began before `other`. Uses serial number arithmetic, because the IDs wrap around.
    package func isBefore(_ other: RoundID) -> Bool { Int32(bitPattern: number &- other.number) < 0 }
}

/// The tally of one round, in which the same request went to several nodes. Decides whether a quorum has granted it.
///
/// A node's first answer is final. Answers of nodes that were not asked are ignored.
package struct VotingRound: Hashable, Sendable {
    /// The largest fencing token that the granting nodes proposed.
    package private(set) var fence: UInt64 = 0
    /// The nodes that proposed the largest fencing token, `fence`, and so have already stored it.
    package private(set) var fenceHolders = NodeSet.empty

    /// The nodes to which the round's request was written.
    package let asked: NodeSet
    package private(set) var granted = NodeSet.empty
    package private(set) var refused = NodeSet.empty
    package private(set) var failed = NodeSet.empty
    package private(set) var unknown = NodeSet.empty
    /// The nodes that count as `failed` because their vote was `Vote.ignored`.
    package private(set) var ignored = NodeSet.empty

    package let id: RoundID
    package let quorum: Quorum
    /// Whether the round needs fencing tokens. A grant without one then counts as a failure.
    package let fenced: Bool
    /// Whether the request joins the nodes' wait queues. A refusal then means "not yet", and a handover may follow.
    package let isInWaitQueue: Bool

    package init(id: RoundID, quorum: Quorum, asked: NodeSet, fenced: Bool = false, isInWaitQueue: Bool = false) {
        self.id = id
        self.quorum = quorum
        self.fenced = fenced
        self.isInWaitQueue = isInWaitQueue
        self.asked = asked
    }

    package enum Outcome: Hashable, Sendable { case pending, won, lost }

    /// The result so far: a round is won with the grants of a quorum, and lost as soon as a quorum is impossible.
    package var outcome: Outcome {
        if granted.count >= quorum.needed { return .won }
        let mayStillGrant = isInWaitQueue ? outstanding.union(refused) : outstanding
        return granted.count + mayStillGrant.count < quorum.needed ? .lost : .pending
    }

    /// The nodes that were asked and have not answered yet.
    package var outstanding: NodeSet {
        asked.subtracting(granted.union(refused).union(failed).union(unknown))
    }

    /// Whether a quorum of nodes has granted or refused the request, so that there is no outage.
    var isAnswered: Bool { granted.count + refused.count >= quorum.needed }

    /// The nodes that may store our token, and so need a rollback: all that were asked, except those that refused
    /// without queueing it.
    package var mayHold: NodeSet { isInWaitQueue ? asked : asked.subtracting(refused) }

    /// Whether so many nodes are down or have answered with errors that no quorum can vote in this round. If the round
    /// was lost although this is false, other clients' keys were in its way.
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
            // The fencing token is fixed once the round is won, because it may already be in use.
            guard !isWon else { return }
            if proposal > fence {
                fence = proposal
                fenceHolders = .empty
            }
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

    /// Whether a quorum of nodes has refused the request. For an extension, this proves that the lock is gone.
    package var isRefusedByQuorum: Bool { refused.count >= quorum.needed }

    /// Whether the missing answers can still complete a quorum of refusals.
    package var mayBeRefusedByQuorum: Bool { refused.count + outstanding.count >= quorum.needed }

    /// Ends the round at its deadline. Nodes that have not answered count as `unknown`.
    package mutating func close() {
        unknown = unknown.union(outstanding)
    }
}
