import NIOCore
import RedlockCore
import RedlockNode

/// The identity of a node's server and its remaining quarantine or pause, which decide whether its vote counts.
struct NodeVotingStatus: Sendable, Hashable {
    let identity: ServerIdentity
    /// The remaining restart quarantine or pause, or nil if none is under way.
    let quarantine: Duration?
    /// The primary and the term of a node that fails over. Nil for a plain node.
    var failover: FailoverStatus?
    /// What is left of the term's pause. Nil for a plain node, and once the pause is over.
    var pause: Duration?
    /// The pause after an eviction or a flush. Its `timeLeft` is included in `quarantine`.
    var keyLoss: KeyLossPause?
    /// See `NodeClient.mayOweTermToFlush`.
    var mayOweTermToFlush = false

    /// Whether the server has lost keys, and no client has recorded that yet. The next client starts the pause, but the loss may be
    /// years old, so the commands that only read locks ignore it.
    var hasUnrecordedLoss: Bool { keyLoss != nil && keyLoss?.timeLeft == nil }

    /// Whether a client that connects now would count the node's votes.
    var votesForClients: Bool { quarantine == nil && keyLoss == nil }

    /// Which kind of pause `quarantine` is. A restart or a failover takes precedence, because it casts doubt on the stored keys too.
    func pauseKind(in deployment: Deployment) -> LockSnapshot.PauseKind {
        if pause != nil { return .failover }
        let hasRestarted = failover == nil && deployment.quarantineLeft(of: identity) != nil
        return keyLoss?.timeLeft == nil || hasRestarted ? .restart : .keyLoss
    }

    /// Whether the node is paused although nothing shows an earlier term or primary, so that it may be new.
    var isFirstUse: Bool { pause != nil && failover?.isFirstTerm == true }

    /// The loss of keys that explains the node's pause. A flush also deletes the term marker, and so starts a term's pause.
    var lossBehindPause: KeyLossPause? {
        keyLoss ?? pause.flatMap { mayOweTermToFlush ? KeyLossPause(cause: .flush, timeLeft: Nanoseconds($0)) : nil }
    }

    /// The explanation for the quarantine of a former replica, which only a restart or an operator can end. Otherwise
    /// nil.
    var endlessQuarantineReason: String? {
        guard identity.wasReplica, failover == nil, let quarantine, quarantine > LockVerdict.longestQuarantine else { return nil }
        return "was a replica and may have lost locks and fencing counters; \(NodeFault.formerReplicaAdvice)"
    }

    /// For how long the node has neither restarted nor failed over, at this time of its clock.
    func continuity(at serverTime: Nanoseconds?) -> Duration? {
        let uptime = Duration.seconds(identity.uptimeSeconds)
        guard let termStart = failover?.marker.since else { return uptime }
        return serverTime.map { min(uptime, ($0 - termStart).duration) }
    }

    /// The status that the handshake and any later checks have found. No request is sent.
    static func read(from node: NodeClient) async throws(NodeFault) -> NodeVotingStatus {
        let now = BootClock.now()
        let lost = NodeFault(.notConnected, "closed the connection before it responded")
        let seen = try? await node.eventLoop.submit { () -> Result<NodeVotingStatus, NodeFault> in
            guard node.isUp, let identity = node.identity else { return .failure(node.fault ?? lost) }
            var status = NodeVotingStatus(identity: identity, quarantine: node.expectedQuarantineLeft(at: now)?.duration)
            status.failover = node.failoverStatus
            status.keyLoss = node.keyLossPause(at: now)
            status.mayOweTermToFlush = node.mayOweTermToFlush
            if let end = status.failover?.votesFrom, end > now { status.pause = status.quarantine }
            return .success(status)
        }.get()
        return try (seen ?? .failure(lost)).get()
    }

    /// Reads the status with a fresh INFO, because a server's role can change while the connection stays open.
    ///
    /// - Parameter known: the status that the node's client has just reported.
    static func read(again node: ConnectedNode, after known: NodeVotingStatus, _ deployment: Deployment)
        async throws(NodeFault) -> NodeVotingStatus
    {
        let info = try await node.send(["INFO"])
        // The client of a node that fails over checks the server's role itself, with every lookup.
        guard known.failover == nil else { return known }
        var identity = try ServerIdentity(ServerInfo(info.text ?? ""), readAt: BootClock.now())
        // Only the handshake reads the slots and the admission marker. The marker is void once the data set was
        // replaced.
        identity.servedSlots = known.identity.servedSlots
        identity.spelling = known.identity.spelling
        if identity.replicationID == known.identity.replicationID { identity.mark = known.identity.mark }
        let quarantines = [known.quarantine, deployment.quarantineLeft(of: identity)]
        return NodeVotingStatus(identity: identity, quarantine: quarantines.compactMap(\.self).max(), keyLoss: known.keyLoss)
    }

    /// For each node, why it is unfit to vote, including being the same server as an earlier node. Nil if it is fit or
    /// its status is unknown.
    ///
    /// - Parameter mayShareServers: whether the nodes are voters, which have keys of their own even on one server.
    static func refusals(_ votingStatuses: [NodeVotingStatus?], named names: [String], mayShareServers: Bool = false) -> [NodeFault?] {
        votingStatuses.indices.map { index in
            guard let own = votingStatuses[index]?.identity else { return nil }
            if let refusal = Preflight.refusal(of: own) { return refusal }
            if mayShareServers { return nil }
            return (0..<index).lazy.compactMap { earlier in
                votingStatuses[earlier].flatMap {
                    Preflight.refusal(of: own, beside: $0.identity, named: names[earlier])
                }
            }.first
        }
    }
}
