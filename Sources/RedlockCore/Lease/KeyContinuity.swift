/// The nodes that have kept the key of a lease (Protocol.md#lost-keys).
///
/// If another client held the lock in between, it had a quorum of nodes. None of these kept our key, and at least one of them had it and
/// lost it. So a lost key raises a doubt, and a round in which enough nodes kept theirs removes it.
///
/// Nobody can notice that a node lost the key of a client that was still asking for the lock.
package struct KeyContinuity: Hashable, Sendable {
    /// They have had the key since a moment at which nobody else had the lock, as far as any node can still tell.
    private(set) var nodes: NodeSet
    /// One of them lost it, so another client may have held the lock.
    private(set) var areDoubted = false
    /// They store the key, as far as we know.
    private var storing: NodeSet
    /// Those that said so in the latest round.
    private var heard: NodeSet
    /// They gave nobody else a vote before the latest round: they kept the key, or have no vote because they were restarted.
    private var cleared: NodeSet
    /// The round that granted the lease.
    let grant: RoundID
    /// The latest extension, or the same.
    private var round: RoundID
    private let quorum: Quorum
    /// From then on, the key may have expired at a node that has been silent. That it is gone proves nothing any more.
    private var expiresAt: Instant

    init(_ grant: VotingRound, validUntil: Instant) {
        (nodes, storing, heard, cleared) = (grant.granted, grant.granted, grant.granted, grant.granted)
        (self.grant, round, quorum, expiresAt) = (grant.id, grant.id, grant.quorum, validUntil)
    }

    /// Whether the others are too few for a quorum.
    private var isProved: Bool { quorum.nodes - cleared.count < quorum.needed }

    /// An extension begins. Its answers count until `deadline`, and until then no node lets the key expire that answered the last round.
    mutating func begin(_ round: RoundID, deadline: Instant, validUntil: Instant) {
        let isSettled = storing.isSubset(of: heard) || expiresAt < deadline
        if isSettled {
            storing = storing.intersection(heard)
            expiresAt = validUntil
        }
        nodes = isProved || isSettled && !areDoubted ? storing : nodes.intersection(storing)
        (self.round, heard, cleared) = (round, .empty, .empty)
    }

    /// The node has the key. Late answers to the request for the lock belong to the grant.
    mutating func keeps(_ node: NodeID, in round: RoundID) {
        guard !round.isBefore(grant) else { return }
        storing.insert(node)
        if round == grant { nodes.insert(node) }
        guard round == self.round else { return }
        heard.insert(node)
        if nodes.contains(node) { clear(node) }
    }

    /// The node did not have the key when it was asked to extend the lease. Returns whether that raises a doubt.
    ///
    /// - Parameter isUnderWay: whether the latest round still waits for answers.
    mutating func lost(_ node: NodeID, in round: RoundID, isUnderWay: Bool, at now: Instant) -> Bool {
        guard self.round != grant, grant.isBefore(round) else { return false }
        storing.remove(node)
        guard nodes.contains(node) else { return false }
        nodes.remove(node)
        if now >= expiresAt || isProved && (isUnderWay || round == self.round) { return false }
        areDoubted = true
        return true
    }

    /// The node was restarted, so nobody counts its votes.
    mutating func restarted(_ node: NodeID, in round: RoundID) {
        forget(node)
        if round == self.round { clear(node) }
    }

    /// An answer is missing, and may have been that the key was lost.
    mutating func forget(_ node: NodeID) {
        nodes.remove(node)
        storing.remove(node)
    }

    private mutating func clear(_ node: NodeID) {
        guard !isProved else { return }
        cleared.insert(node)
        if isProved { areDoubted = false }
    }
}

extension LeaseMachine.State {
    /// Equal for all leases that differ only in who has kept the key. That matters only to leases that are extended.
    package var withoutKeyContinuity: Self {
        guard case .held(var holding) = self else { return self }
        holding.continuity = KeyContinuity(VotingRound(id: RoundID(0), quorum: Quorum(nodes: 1), asked: .empty), validUntil: .distantFuture)
        return .held(holding)
    }
}
