/// What a refused call has learned by reading its lock's key on each node, in one round or in several (Protocol.md#ties).
///
/// A value on a quorum has a holder. A value on fewer nodes is *suspect* if the nodes that gave no answer would complete
/// its quorum. It is then a holder's, or that of a rival which is about to roll it back, and only time tells them apart.
package struct HolderProbe: Hashable, Sendable {
    /// A hash of each node's latest value, or 0 for no key. A SIMD vector, because an array would make every copy of the
    /// machine more expensive.
    private var valueHashes = SIMD32<UInt32>()
    /// When the open round times out, or when the next one begins.
    package internal(set) var deadline = Instant.distantPast
    /// How far slow answers may postpone the call's deadline.
    let latestEnd: Instant
    private var sentAt = Instant.distantPast
    /// How long a quorum took to answer the latest round that it has answered.
    private(set) var roundTrip = Nanoseconds.zero
    /// When the round began that first found the values of `suspects`.
    private var suspectedAt = Instant.distantPast
    /// For how long those values are known to have stayed.
    private var suspectedFor = Nanoseconds.zero
    /// The nodes whose values have been suspect, and the same, in every round since `suspectedAt`.
    private(set) var suspects = NodeSet.empty
    private(set) var outstanding = NodeSet.empty
    /// The nodes that have reported a value in the latest round, or that they have no such key.
    private var answered = NodeSet.empty
    /// The open round; nil between two rounds.
    private(set) var round: RoundID?
    private let quorum: Quorum
    /// How often the call has waited for a rival to go first, since it last saw one try.
    var timesGivenWay: UInt8 = 0
    /// Whether the call has just withdrawn its queue entry. The nodes may have handed it the lock without its knowledge, and
    /// rivals that saw this have given up.
    var hasLeftQueue = false

    init(quorum: Quorum, latestEnd: Instant) {
        self.quorum = quorum
        self.latestEnd = latestEnd
    }

    mutating func beginRound(_ id: RoundID, asking nodes: NodeSet, at now: Instant) {
        round = id
        sentAt = now
        outstanding = nodes
        answered = .empty
    }

    mutating func record(_ vote: Vote, from node: NodeID, at now: Instant) {
        guard outstanding.contains(node) else { return }
        outstanding.remove(node)
        guard case .found(let value) = vote else { return }
        let hash = UInt32(truncatingIfNeeded: value)
        if hash != valueHashes[node.index] { suspects.remove(node) }
        // A new value shows that a rival is taking its turn.
        if hash != 0, hash != valueHashes[node.index] { timesGivenWay = 0 }
        valueHashes[node.index] = hash
        answered.insert(node)
        if answered.count == quorum.needed { roundTrip = now - sentAt }
    }

    /// Closes the open round, and updates `suspects` if a quorum has answered it.
    mutating func endRound() {
        round = nil
        guard isAnswered else { return }
        suspects = suspects.intersection(nodesWithSuspectValue)
        if suspects.isEmpty {
            suspects = nodesWithSuspectValue
            suspectedAt = sentAt
            suspectedFor = .zero
        } else {
            suspectedFor = sentAt - suspectedAt
        }
    }

    var isAnswered: Bool { answered.count >= quorum.needed }

    var hasFoundHolder: Bool { !nodes(whoseValueIsOn: quorum.needed).isEmpty }

    /// Whether the outstanding answers can still tell anything about a holder.
    var needsMoreAnswers: Bool {
        guard isAnswered else { return answered.count + outstanding.count >= quorum.needed }
        return !outstanding.isEmpty && !nodesWithSuspectValue.isEmpty
    }

    /// How long to wait before the suspect values are read again. A rival's are gone soon, so the interval begins short.
    var watchInterval: Nanoseconds { max((suspectedFor - roundTrip) / 4, .milliseconds(1)) }

    /// Whether several rounds, over at least `span`, have found the same suspect value.
    func hasSuspect(lasting span: Nanoseconds) -> Bool { !suspects.isEmpty && suspectedFor >= span }

    private var nodesWithSuspectValue: NodeSet {
        let unknown = quorum.nodes - answered.count
        return nodes(whoseValueIsOn: quorum.needed - unknown)
    }

    /// The nodes that have reported a value which at least `count` nodes have.
    private func nodes(whoseValueIsOn count: Int) -> NodeSet {
        var nodes = NodeSet.empty
        for node in answered where valueHashes[node.index] != 0 {
            let share = answered.count(where: { valueHashes[$0.index] == valueHashes[node.index] })
            if share >= count { nodes.insert(node) }
        }
        return nodes
    }
}
