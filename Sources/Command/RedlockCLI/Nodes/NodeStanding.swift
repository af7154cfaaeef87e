import NIOCore
import RedlockCore
import RedlockNode

/// Which server this is, and whether its vote counts. Taken from the connection, without another request.
struct NodeStanding: Sendable, Hashable {
    let identity: ServerIdentity
    /// For how much longer its votes do not count; nil when they do.
    let quarantine: Duration?

    /// Why the quarantine has no end, if only a restart or an operator can end it.
    var endlessReason: String? {
        guard identity.wasReplica, quarantine != nil else { return nil }
        return "was a replica and may have lost locks and fencing counters; \(NodeFault.formerReplicaAdvice)"
    }

    static func read(from node: NodeClient) async throws(NodeFault) -> NodeStanding {
        let now = BootClock.now()
        let lost = NodeFault(.notConnected, "closed the connection before it answered")
        let seen = try? await node.eventLoop.submit { () -> Result<NodeStanding, NodeFault> in
            guard node.isUp, let identity = node.identity else { return .failure(node.fault ?? lost) }
            return .success(NodeStanding(identity: identity, quarantine: node.quarantineEnd(at: now).map { ($0 - now).duration }))
        }.get()
        return try (seen ?? .failure(lost)).get()
    }

    /// Asks the server again, because a connection outlives a change of its role.
    static func read(again node: VisitedNode, _ deployment: Deployment) async throws(NodeFault) -> NodeStanding {
        let info = try await node.ask(["INFO"])
        let known = try await read(from: node.client)
        var identity = try ServerIdentity(ServerInfo(info.text ?? ""), readAt: BootClock.now())
        // Only the greeting asks for these. The mark is about the data of then.
        identity.servedSlots = known.identity.servedSlots
        if identity.replicationID == known.identity.replicationID { identity.mark = known.identity.mark }
        let quarantines = [known.quarantine, deployment.quarantineLeft(of: identity)]
        return NodeStanding(identity: identity, quarantine: quarantines.compactMap(\.self).max())
    }

    /// For each node, why it cannot vote; nil if it can, or if that is unknown.
    static func refusals(_ standings: [NodeStanding?], named names: [String]) -> [NodeFault?] {
        standings.indices.map { index in
            guard let own = standings[index]?.identity else { return nil }
            if let refusal = Preflight.refusal(of: own) { return refusal }
            return (0..<index).lazy.compactMap { earlier in
                standings[earlier].flatMap { Preflight.refusal(of: own, beside: $0.identity, named: names[earlier]) }
            }.first
        }
    }
}
