import RedlockCore
import RedlockNode

/// Whether one Sentinel could lead a failover. Naming the primary, which is all that clients ask of it, does not show that.
struct SentinelReadiness: Sendable {
    let address: NodeEndpoint.Address
    /// How many Sentinels must find the primary down.
    let quorum: Int
    /// How many Sentinels this one knows, including itself and those that are gone.
    let knownSentinels: Int
    /// Whether the Sentinel has logged in to the primary, and gets its replies.
    let seesPrimary: Bool
    /// Whether enough Sentinels answer this one, for the quorum and for an election; nil if it does not say.
    let hasQuorum: Bool?
    /// Whether the Sentinel knows a replica that it may promote; nil if it does not say.
    let hasReplica: Bool?

    /// Parses the replies to `SENTINEL MASTER`, `CKQUORUM` and `REPLICAS`; nil unless the first one describes a primary.
    init?(at address: NodeEndpoint.Address, replies: [RESPValue]) {
        let primary = Self.fields(of: replies[0])
        guard let quorum = primary["quorum"].flatMap({ Int($0) }), let others = primary["num-other-sentinels"].flatMap({ UInt16($0) }),
            let replicaCount = primary["num-slaves"].flatMap({ Int($0) })
        else { return nil }
        self.address = address
        self.quorum = quorum
        knownSentinels = Int(others) + 1
        seesPrimary = Self.isUp(primary) && primary["runid"] != ""
        switch replies[1] {
        case .status: hasQuorum = true
        case .error(let text): hasQuorum = text.hasPrefix("NOQUORUM") || quorum > knownSentinels ? false : nil
        default: hasQuorum = nil
        }
        // The list leaves out the replicas that have `replica-announced no`.
        let replicas = replies[2].items?.map(Self.fields) ?? []
        let isOneFit = replicas.contains { Self.isUp($0) && $0["slave-priority"] != "0" }
        hasReplica = isOneFit || replicas.count >= replicaCount ? isOneFit : nil
    }

    private static func fields(of reply: RESPValue) -> [String: String] {
        Dictionary((reply.pairs ?? []).map { (String(decoding: $0, as: UTF8.self), $1.text ?? "") }) { first, _ in first }
    }

    private static func isUp(_ server: [String: String]) -> Bool {
        server["flags"]?.split(separator: ",").contains { $0 == "s_down" || $0 == "disconnected" } != true
    }

    /// For each node, the listed Sentinels that answer. All are asked concurrently.
    static func all(in deployment: Deployment) async -> [[SentinelReadiness]] {
        let groups = await Connections(inspecting: deployment).queryUnchecked(connecting: false) { node, _ in
            await all(of: node.link.endpoint, in: deployment)
        }
        return groups.map { (try? $0.get()) ?? [] }
    }

    private static func all(of endpoint: NodeEndpoint, in deployment: Deployment) async -> [SentinelReadiness] {
        guard case .sentinel(_, let name, _)? = endpoint.failover?.discovery else { return [] }
        var sentinels = deployment
        sentinels.endpoints = endpoint.witnessEndpoints
        let commands = ["MASTER", "CKQUORUM", "REPLICAS"].map { ["SENTINEL", $0, name].asBytes }
        let answers = await Connections(inspecting: sentinels).queryUnchecked { sentinel, _ throws(NodeFault) in
            SentinelReadiness(at: sentinel.link.endpoint.address, replies: try await sentinel.replies(to: commands))
        }
        return answers.compactMap { try? $0.get() }
    }
}
