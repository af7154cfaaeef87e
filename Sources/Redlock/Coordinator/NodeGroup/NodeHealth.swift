import RedlockCore
import RedlockNode

/// The one account of which nodes can vote: each node's `NodeStatus`, and the outage that follows from them.
///
/// `NodeHealth` sends nothing. All facts come from the node clients, except silence (Protocol.md#silent-nodes) and other
/// clients.
struct NodeHealth {
    /// How long a late timer waits for replies that may have arrived unread, before it judges a node silent.
    private static let timeToReadReplies = Nanoseconds.milliseconds(10)

    let nodes: [NodeClient]
    /// The nodes' links, by `NodeID.index`. Every tick scans them, and a `NodeClient` is slower to retain, because it has
    /// weak references.
    let links: [NodeLink]
    let configuration: ValidatedConfiguration
    let lateness: LatenessMonitor
    let peers: PeerWatch

    /// The nodes that have left a request unanswered for half of the shortest recent attempt timeout.
    private var lagging = NodeSet.empty
    /// The nodes that have answered nothing for a whole attempt timeout.
    private var silent = NodeSet.empty
    /// When to check again for silence, after a timer that was late; nil otherwise.
    private var confirmsSilenceAt: Instant?
    /// The nodes that could vote at the last `review`.
    private(set) var votingNodes = NodeSet.empty
    /// Since when fewer than a quorum can vote; nil if enough can, or the `ConnectionGate` still holds attempts back.
    private(set) var outageSince: Instant?
    /// When the next node's quarantine ends, so that a `review` is due.
    private(set) var nextQuarantineEnd = Instant.distantFuture

    init(of nodes: [NodeClient], _ configuration: ValidatedConfiguration, lateness: LatenessMonitor, peers: PeerWatch) {
        self.peers = peers
        self.nodes = nodes
        links = nodes.map(\.link)
        self.configuration = configuration
        self.lateness = lateness
    }

    // MARK: One node

    func status(of node: NodeClient, at now: Instant) -> NodeStatus {
        NodeStatus(
            service: service(of: node), quarantineEnd: node.quarantineEnd(at: now), answersWithErrors: !node.givesVotes,
            hasConflict: peers.isRefusing)
    }

    private func service(of node: NodeClient) -> NodeStatus.Service {
        if !node.isUp { return .down }
        if node.isUnfit { return .unfit }
        if silent.contains(node.id) { return .silent }
        return node.refusesWrites ? .refusesWrites : .serving
    }

    /// Why a node cannot vote or accepts no more requests; nil if it is healthy.
    func fault(of node: NodeClient) -> NodeFault? { servingFault(of: node) ?? node.firstConnectionFault ?? node.fault }

    /// Why a node that is connected and fit does not serve this client; nil for every other node.
    private func servingFault(of node: NodeClient) -> NodeFault? {
        switch service(of: node) {
        case .silent:
            NodeFault(
                .stalled, "is connected and does not respond: it is stalled, overloaded or partitioned; check it with `redlock status`")
        case .refusesWrites: node.servingFault
        case .serving: peers.fault
        case .down, .unfit: nil
        }
    }

    // MARK: All nodes

    /// The nodes whose status has a property.
    func nodes(where isIncluded: (NodeStatus) -> Bool, at now: Instant) -> [NodeClient] {
        nodes.filter { isIncluded(status(of: $0, at: now)) }
    }

    /// Recounts the voting nodes, and returns whether they or the outage have changed.
    ///
    /// - Parameter isGateOpen: whether the nodes have had their chance to connect, without which no outage begins.
    mutating func review(at now: Instant, isGateOpen: Bool) -> Bool {
        nextQuarantineEnd = .distantFuture
        var current = NodeSet.empty
        for node in nodes {
            let status = status(of: node, at: now)
            if status.canVote { current.insert(node.id) }
            if status.serves, let end = status.quarantineEnd { nextQuarantineEnd = min(nextQuarantineEnd, end) }
        }
        let wasOutage = outageSince != nil
        let isOutage = current.count < configuration.quorum.needed && (wasOutage || isGateOpen)
        guard current != votingNodes || isOutage != wasOutage else { return false }
        votingNodes = current
        outageSince = isOutage ? outageSince ?? now : nil
        return true
    }

    /// The nodes that are not asked for new locks because they are slow to answer, so that an attempt with split
    /// votes does not wait for them.
    ///
    /// If the others are no quorum, nothing is gained by skipping a node, and it may answer in the next moment.
    /// Only when an outage has lasted as long as connecting may take do calls fail without asking.
    func skippedNodes(at now: Instant) -> NodeSet {
        if votingNodes.subtracting(lagging).count >= configuration.quorum.needed { return lagging }
        guard let since = outageSince, now - since >= configuration.client.connectTimeout else { return .empty }
        return silent
    }

    /// How long it will probably be until `needed` nodes can vote, if only quarantines and pauses stand in the way; otherwise nil.
    func pauseLeft(until needed: Int, at now: Instant) -> Nanoseconds? {
        guard !peers.isRefusing else { return nil }
        let delays = nodes(where: \.serves, at: now).compactMap { $0.votingDelay(at: now) }
        return delays.sorted().dropFirst(needed - 1).first.flatMap { $0 > .zero ? $0 : nil }
    }

    /// Until when quarantines and pauses rule out a quorum, whatever the other nodes do; nil if they do not.
    func settledPauseEnd(at now: Instant) -> Instant? {
        let timesLeft = nodes.compactMap { $0.settledPauseLeft(at: now) }
        return timesLeft.sorted(by: >).dropFirst(configuration.quorum.spare).first.map { now + $0 }
    }

    /// The current gauges of each node, for the metrics backend.
    func metrics(at now: Instant) -> [MetricsReport.Node] {
        nodes.map { node in
            let status = status(of: node, at: now)
            // A former replica does not vote until an operator has repaired it, so it counts as down, and not as paused.
            if status.quarantineEnd == .distantFuture { return MetricsReport.Node(requests: node.link.unanswered) }
            return MetricsReport.Node(
                connections: status.serves ? 1 : 0, requests: node.link.unanswered,
                quarantine: status.quarantineEnd.map { $0 - now } ?? .zero)
        }
    }

    // MARK: Silence

    mutating func recordAnswer(from node: NodeID) {
        lagging.remove(node)
        silent.remove(node)
    }

    /// Marks nodes that leave requests unanswered, first as lagging and later as silent. Called from the timer, so the
    /// event loop has just read all replies.
    mutating func detectSilence(at now: Instant) {
        let dueAt = silenceDueAt
        guard now >= dueAt else { return }
        if confirmsSilenceAt == nil, lateness.recordTimer(dueAt: dueAt, at: now) {
            confirmsSilenceAt = now + Self.timeToReadReplies
            return
        }
        confirmsSilenceAt = nil
        for (index, link) in links.enumerated() {
            guard let since = link.silentSince, link.isUp else { continue }
            if now - since >= lagLimit(of: link) { lagging.insert(NodeID(index)) }
            if now - since >= silenceLimit { silent.insert(NodeID(index)) }
        }
    }

    /// When the next node will count as lagging or silent, if no reply comes first.
    var silenceDueAt: Instant {
        if let instant = confirmsSilenceAt { return instant }
        var next = Instant.distantFuture
        for (index, link) in links.enumerated() where !silent.contains(NodeID(index)) {
            guard let since = link.silentSince, link.isUp else { continue }
            next = min(next, since + (lagging.contains(NodeID(index)) ? silenceLimit : lagLimit(of: link)))
        }
        return next
    }

    /// After how long an unresponsive node counts as down: just under the attempt timeout, so that the outage is known
    /// by the time an attempt fails.
    private var silenceLimit: Nanoseconds { configuration.attemptTimeout - configuration.attemptTimeout / 16 }

    private func lagLimit(of link: NodeLink) -> Nanoseconds { min(link.replacementTimeout * 2, silenceLimit) }
}
