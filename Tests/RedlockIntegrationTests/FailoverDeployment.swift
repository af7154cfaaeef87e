import FaultyLinks
import RedisServers
import RedlockNode
import TestSupport
import Testing

/// Real servers behind one node that fails over.
struct FailoverDeployment: Sendable {
    enum Kind: CaseIterable, Sendable { case address, sentinel, cluster }

    let url: String
    /// The key prefix that clients get by default.
    var prefix: String
    /// The server that has the locks.
    let primary: @Sendable () async throws -> RedisServer
    /// Promotes a replica while the primary is alive.
    let failOver: @Sendable () async throws -> Void
    /// Kills the primary, and returns when a replica has taken its place.
    let crash: @Sendable () async throws -> Void

    /// Ends the pause of the current term, as `redlock admit` does. A client must have connected to write the marker.
    func admit() async throws {
        let server = try await primary()
        try await eventually("a client has written the term marker") {
            guard let marker = TermMarker(try await server.cli("GET", TermMarker.key(prefix: prefix))) else { return false }
            return try await server.command(TermMarker.command(admitting: marker.term, prefix: prefix)) == "1"
        }
    }

    /// Runs `body` with new servers of this kind.
    ///
    /// - Parameter isSecured: whether the Sentinel group and the Cluster need logins and TLS.
    static func with(_ kind: Kind, isSecured: Bool = false, _ body: (FailoverDeployment) async throws -> Void) async throws {
        var servers = isSecured ? RedisServer.Options(password: "p/w:@", username: "app") : RedisServer.Options()
        let authority = isSecured ? try await CertificateAuthority() : nil
        switch kind {
        case .address:
            try await withReplicatedServers(replicas: 1) { group in
                let proxy = try await FaultProxy(clients: 1, nodePorts: [group[0].port])
                do {
                    try await body(FailoverDeployment(group, behind: proxy.links[0][0]))
                } catch {
                    Issue.record(error)
                }
                await proxy.stop()
            }
        case .sentinel:
            servers.tls = try await authority?.certificate()
            let options = SentinelGroup.Options(servers: servers, sentinelPassword: isSecured ? "s&t" : nil, downAfterMilliseconds: 3_000)
            try await withSentinelGroup(options) { try await body(FailoverDeployment($0)) }
        case .cluster:
            let options = RedisCluster.Options(servers: servers, authority: authority, nodeTimeoutMilliseconds: 3_000)
            try await withRedisCluster(options) { try await body(FailoverDeployment($0)) }
        }
        withExtendedLifetime(authority) {}
    }
}

extension RedisCluster {
    /// Promotes the replica of a slot's owner after that has made a write which the replica lacks.
    func failOverWithLag(slot: Int) async throws {
        let former = try await owner(ofSlot: slot)
        let replica = try await replica(of: former)
        try await replica.fallBehind(former)
        try await failOver(slot: slot, .force)
        try await replica.perform("CONFIG", "SET", "masterauth", replica.options.password ?? "")
    }
}

extension RedisServer {
    /// Keeps this replica from synchronizing, and advances its primary's replication offset.
    func fallBehind(_ primary: RedisServer) async throws {
        try await perform("CONFIG", "SET", "masterauth", "wrong")
        try await perform("CLIENT", "KILL", "TYPE", "master")
        try await primary.perform("SET", "{redlock}unreplicated", "1", "PX", "1000")
    }
}

extension FailoverDeployment {
    init(_ group: ReplicatedServers, behind link: FaultLink) {
        let promote: @Sendable () async throws -> Void = {
            try await group[1].promoteToPrimary()
            await link.divert(to: group[1].port)
        }
        self.init(
            url: "redis://127.0.0.1:\(link.port)?failover=100ms", prefix: "", primary: { group[0] }, failOver: promote,
            crash: {
                await group[0].kill()
                try await promote()
            })
    }

    init(_ group: SentinelGroup) {
        self.init(
            url: group.url, prefix: "", primary: { try await group.primary() }, failOver: { _ = try await group.failOver() },
            crash: {
                let former = try await group.primary()
                await former.kill()
                _ = try await group.primary(otherThan: former)
            })
    }

    init(_ cluster: RedisCluster) {
        let slot = ClusterSlots.slot(of: "redlock".utf8)
        self.init(
            url: cluster.url, prefix: "{redlock}", primary: { try await cluster.owner(ofSlot: slot) },
            // A planned failover would yield an heir, whereas this must cause a pause.
            failOver: { try await cluster.failOverWithLag(slot: slot) },
            crash: {
                let former = try await cluster.owner(ofSlot: slot)
                await former.kill()
                _ = try await cluster.owner(ofSlot: slot, otherThan: former)
            })
    }
}
