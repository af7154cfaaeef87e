/// Decides whether a lease is still exclusive after a node has lost its key (Protocol.md#lost-keys, C20).
///
/// A node can lose a key without restarting: by `DEL`, eviction or a clock step. An extension would silently restore
/// it, although another client may have held the lock in between. That client needed a quorum of nodes without our key,
/// at least one of which had it before. So a lost key puts the lease in doubt. The doubt is removed by a round in which
/// so many nodes prove that they gave nobody else a vote that the rest is smaller than a quorum.
///
/// For example, all three nodes have the key, and node 1 evicts it. If nodes 2 and 3 still have it, nobody else had a
/// quorum. If only node 2 has it, another client may have held nodes 1 and 3, and the holder is told to stop.
///
/// A key that is lost while its client is still acquiring the lock cannot be detected.
package struct KeyContinuity: Hashable, Sendable {
    /// When the lease's key may expire on a node that has missed the extensions. After that, a missing key is no
    /// longer taken as a sign that another client may have held the lock.
    private var earliestExpiry: Instant
    /// The nodes that have stored the lease's key without interruption since it was last proved that no other
    /// client has held the lock.
    private var continuous: NodeSet
    /// The nodes that store our key, as far as we know.
    private(set) var storing: NodeSet
    /// The nodes that reported having the lease's key in their answer to its latest extension or, before the first
    /// extension, to the lock request.
    private var confirmed: NodeSet
    /// The nodes whose answer to the latest extension proves that they gave no other client a vote: each has stored
    /// the lease's key without interruption, or is quarantined.
    private var cleared: NodeSet
    /// The ID of the round of votes that granted the lease.
    let grantRound: RoundID
    /// The latest extension round, or `grantRound` before the first extension.
    private var latestRound: RoundID
    /// Whether a node that had stored the lease's key without interruption has lost it, so that another client may
    /// have held the lock.
    private(set) var isInDoubt = false
    private let quorum: Quorum

    init(_ grant: VotingRound, validUntil: Instant) {
        continuous = grant.granted
        storing = grant.granted
        confirmed = grant.granted
        cleared = grant.granted
        grantRound = grant.id
        latestRound = grant.id
        quorum = grant.quorum
        earliestExpiry = validUntil
    }

    /// Whether the answers to the latest extension prove that no other client has held the lock: the nodes that
    /// might have voted for another client are fewer than a quorum.
    private var isProved: Bool { quorum.nodes - cleared.count < quorum.needed }

    /// Begins to track an extension round, whose answers count until `deadline`.
    ///
    /// - Parameter validUntil: the lease's current validity. Until then, the key cannot expire on a node that answered the last round.
    mutating func beginRound(_ round: RoundID, deadline: Instant, validUntil: Instant) {
        // The last round is settled if every node with the key has answered it, or if the others' keys may expire during this one.
        let isSettled = storing.isSubset(of: confirmed) || earliestExpiry < deadline
        if isSettled {
            storing = storing.intersection(confirmed)
            earliestExpiry = validUntil
        }
        // Nodes that got the key later count as continuous only from a moment at which the lease was known to be exclusive.
        let isKnownExclusive = isProved || (isSettled && !isInDoubt)
        continuous = isKnownExclusive ? storing : continuous.intersection(storing)
        latestRound = round
        confirmed = .empty
        cleared = .empty
    }

    /// Records that a node has the lease's key. A grant of the original lock request that arrives after the quorum
    /// was reached counts like the grants that formed the quorum.
    mutating func recordKey(on node: NodeID, in round: RoundID) {
        guard !round.isBefore(grantRound) else { return }
        storing.insert(node)
        if round == grantRound { continuous.insert(node) }
        guard round == latestRound else { return }
        confirmed.insert(node)
        if continuous.contains(node) { clear(node) }
    }

    /// Records that a node did not have the lease's key when an extension reached it.
    ///
    /// - Parameter isRoundOpen: whether the latest extension still waits for answers.
    /// - Returns: whether the missing key means that another client may have held the lock.
    mutating func recordLostKey(on node: NodeID, in round: RoundID, isRoundOpen: Bool, at now: Instant) -> Bool {
        guard latestRound != grantRound, grantRound.isBefore(round) else { return false }
        storing.remove(node)
        guard continuous.contains(node) else { return false }
        continuous.remove(node)
        if now >= earliestExpiry { return false }
        if isProved, isRoundOpen || round == latestRound { return false }
        isInDoubt = true
        return true
    }

    /// Records that a node is quarantined. No client counts its votes, so it cannot have been part of another's quorum.
    mutating func recordQuarantine(of node: NodeID, in round: RoundID) {
        forget(node)
        if round == latestRound { clear(node) }
    }

    /// Stops assuming that a node has the lease's key. Used when the node's answer was lost, because that answer
    /// may have reported that the key is gone.
    mutating func forget(_ node: NodeID) {
        continuous.remove(node)
        storing.remove(node)
    }

    private mutating func clear(_ node: NodeID) {
        guard !isProved else { return }
        cleared.insert(node)
        if isProved { isInDoubt = false }
    }
}
