import FaultyLinks
import RedisServers
import RedlockNode
import TestSupport

/// Real servers of one kind of deployment, on which `IncidentTests` causes incidents. Nothing fails over by itself.
struct IncidentSite {
    enum Kind: String, CaseIterable {
        case oneServer = "one-server"
        case threeServers = "three-servers"
        case managedAddress = "managed-address"
        case sentinel, cluster
        case clusterWithVoters = "cluster-with-voters"
    }

    struct Failovers {
        let replica: RedisServer
        /// Hands the primary's role to `replica` without a loss.
        let handOver: () async throws -> Void
        /// Promotes the first primary again, after `replica` has crashed in its role.
        let takeBack: () async throws -> Void
    }

    static let password = "right"
    private static let never = 600_000

    let urls: [String]
    /// The host names that transcripts show in place of the loopback ports.
    let hosts: [Int: String]
    /// The servers that incidents strike.
    let victims: [RedisServer]
    var failovers: Failovers?
    /// Kills two of the three hosts in the URL.
    var killWitnesses: (() async -> Void)?

    static func with(_ kind: Kind, _ body: (IncidentSite) async throws -> Void) async throws {
        let options = RedisServer.Options(password: password)
        switch kind {
        case .oneServer, .threeServers:
            try await withRedisFleet(kind == .oneServer ? 1 : 3, options) { fleet in
                try await body(IncidentSite(urls: fleet.urls, hosts: hosts(fleet.servers.map(\.port)), victims: fleet.servers.suffix(2)))
            }
        case .managedAddress:
            try await withReplicatedServers(replicas: 1, options) { group in
                let proxy = try await FaultProxy(clients: 1, nodePorts: [group[0].port])
                try await ending(with: { await proxy.stop() }) { try await body(site(group, behind: proxy.links[0][0])) }
            }
        case .sentinel:
            try await withSentinelGroup(.init(replicas: 1, servers: options, downAfterMilliseconds: never)) { try await body(site($0)) }
        case .cluster, .clusterWithVoters:
            try await withRedisCluster(.init(servers: options, nodeTimeoutMilliseconds: never)) {
                try await body(site($0, query: kind == .cluster ? "" : "?voters=3"))
            }
        }
    }

    private static func hosts(_ ports: [Int], name: String = "redis", shownPort: Int = 6379) -> [Int: String] {
        Dictionary(uniqueKeysWithValues: ports.enumerated().map { ($1, "\(name)\($0 + 1):\(shownPort)") })
    }

    private static func site(_ group: ReplicatedServers, behind link: FaultLink) -> IncidentSite {
        let failovers = Failovers(
            replica: group[1],
            handOver: {
                try await eventually("the client has its standing connection") {
                    try await group[0].cli("CLIENT", "LIST").split(separator: "\n").count { $0.contains("name=redlock;") } >= 2
                }
                try await group[0].perform("FAILOVER")
                try await group[0].waitUntilSynced(with: group[1])
                await link.forwardNewConnections(to: group[1].port)
            },
            takeBack: {
                try await group[0].promoteToPrimary()
                await link.forwardNewConnections(to: group[0].port)
            })
        return IncidentSite(
            urls: ["redis://:\(password)@127.0.0.1:\(link.port)?failover=100ms"], hosts: [link.port: "managed:6379"], victims: [group[0]],
            failovers: failovers)
    }

    private static func site(_ group: SentinelGroup) -> IncidentSite {
        let failovers = Failovers(
            replica: group.servers[1],
            handOver: {
                try await group.handOver(to: group.servers[1])
                try await group.waitUntilSettled()
            },
            takeBack: { try await group.failOver() })
        let sentinels = hosts(group.sentinels.map(\.port), name: "sentinel", shownPort: 26379)
        return IncidentSite(
            urls: [group.url], hosts: hosts(group.servers.map(\.port)).merging(sentinels) { $1 }, victims: [group.servers[0]],
            failovers: failovers, killWitnesses: { for sentinel in group.sentinels.suffix(2) { await sentinel.kill() } })
    }

    private static func site(_ cluster: RedisCluster, query: String) async throws -> IncidentSite {
        let primary = try await cluster.owner(ofSlot: ClusterSlots.slot(of: "redlock".utf8))
        let replica = try await cluster.replica(of: primary)
        let failovers = Failovers(
            replica: replica, handOver: { try await cluster.promoteReplica(of: primary) },
            takeBack: { try await cluster.promoteReplica(of: replica, .takeover) })
        return IncidentSite(
            urls: [cluster.url + query], hosts: hosts(cluster.servers.map(\.port)), victims: [primary], failovers: failovers,
            killWitnesses: { for server in cluster.servers[1...2] { await server.kill() } })
    }
}
