import CommandOutput
import FaultyLinks
import RedisServers
import RedlockNode

/// The locks' hash slot, or three voters, in a Cluster of three primaries and three replicas, which fail over by themselves.
struct ClusterNode: FailoverNode {
    private let cluster: RedisCluster
    /// The links from each client to the three Cluster nodes that its URL lists.
    private let lookups: FaultProxy
    var proxy: FaultProxy { lookups }
    /// One link in front of each server's Cluster bus, which all other servers use.
    private let bus: FaultProxy
    /// The servers' own bus ports, behind those links.
    private let busPorts: [Int]
    /// Empty if all locks are in one slot.
    private let voters: [ClusterVoter]
    /// The slot that faults hit.
    private let slot: Int

    static let voterCount = 3
    private static let listedNodes = 3
    private static let slotOfEachShard = [100, 6_000, 12_000]
    /// The `cluster-node-timeout` of a primary that is cut off, in milliseconds. With the usual one, it would refuse
    /// writes before its replica is elected, and the clients' own rules would not be tested.
    private static let cutOffNodeTimeout = 600_000

    init(_ options: RedisCluster.Options, clients: Int, hasVoters: Bool) async throws {
        voters = hasVoters ? ClusterVoter.all(count: Self.voterCount) ?? [] : []
        slot = voters.first?.slot ?? ClusterSlots.slot(of: FailoverPlan.keyPrefix.utf8)
        cluster = try await RedisCluster.start(options)
        lookups = try await FaultProxy(clients: clients, nodePorts: cluster.servers.prefix(Self.listedNodes).map(\.port))
        busPorts = try await concurrently(cluster.servers) { try await $0.busPort() }
        bus = try await FaultProxy(clients: 1, nodePorts: busPorts)
        try await announceBusPorts(bus.ports(of: 0))
    }

    var servers: [RedisServer] { cluster.servers }

    func url(for client: Int) -> String {
        let query = [(name: "voters", value: voters.isEmpty ? nil : "\(voters.count)")]
        return servers[0].options.groupURL(kind: "cluster", ports: lookups.ports(of: client), query: query)
    }

    func keyspaces() async throws -> [(server: RedisServer, prefix: String)] {
        let tags = voters.isEmpty ? [""] : voters.map(\.tag)
        return try await concurrently(tags.map { $0 + FailoverPlan.keyPrefix }) { prefix in
            (server: try await cluster.owner(ofSlot: ClusterSlots.slot(of: prefix.utf8)), prefix: prefix)
        }
    }

    func primary() async throws -> RedisServer { try await cluster.owner(ofSlot: slot) }

    func replica(of primary: RedisServer) async throws -> RedisServer { try await cluster.replica(of: primary) }

    func replace(_ primary: RedisServer) async throws { _ = try await cluster.owner(ofSlot: slot, otherThan: primary) }

    func partition(_ primary: RedisServer, with stranded: [Int]) async throws -> Heal {
        let successor = try await replica(of: primary)
        try await primary.configure("cluster-node-timeout", "\(Self.cutOffNodeTimeout)")
        let healBus = try await cutOffBus(of: primary)
        await lookups.cutOff(stranded)
        try await primary.serveOnly(stranded)
        // The servers cannot agree on an owner, because the former primary goes on naming itself.
        guard await successor.becomesPrimary() else { throw ToolFailure("the Cluster did not replace the partitioned primary") }
        return {
            try await healBus()
            await lookups.heal()
            try await primary.listenAgain()
            try await primary.configure("cluster-node-timeout", "\(RedisCluster.Options().nodeTimeoutMilliseconds)")
        }
    }

    func changeRoles() async throws { try await cluster.failOver(slot: slot) }

    func forceRoles() async throws { try await cluster.failOver(slot: slot, .force) }

    /// Upgrades one shard after the other.
    func upgrade() async throws {
        for slot in Self.slotOfEachShard {
            try await upgrade(try await cluster.owner(ofSlot: slot)) { try await cluster.failOver(slot: slot) }
        }
    }

    /// Gives each primary a new epoch, by lending it a slot without locks.
    func reshard() async throws {
        for slot in Self.slotOfEachShard {
            let owner = try await cluster.owner(ofSlot: slot)
            try await cluster.moveSlot(slot)
            try await cluster.moveSlot(slot, to: owner)
        }
    }

    /// Moves the locks' slot to another primary, and pauses when half of its keys have moved.
    ///
    /// - Returns: what gives a voter a shard of its own again.
    func migrateSlot(pausingFor pause: Duration) async throws -> Heal {
        let migration = try await cluster.beginMoving(slot: slot)
        let keys = try await migration.remainingKeys()
        try await migration.move(Array(keys.prefix(keys.count / 2 + 1)))
        try? await Task.sleep(for: pause)
        try await migration.finish()
        return { if !voters.isEmpty { try await cluster.moveSlot(slot, to: migration.source) } }
    }

    /// Restarts the primary without data at a new IP address, and waits until the other servers know that address.
    /// The primary's own line in `CLUSTER NODES` keeps the old one. The repair brings it back in the same way.
    ///
    /// Meanwhile, the first host in the clients' URLs leads to the primary, as a pod's name does, and the last one is
    /// silent. Otherwise a majority could do without the primary's report, and a client that trusts it would often be lucky.
    func move(_ primary: RedisServer) async throws -> Heal {
        // The links would hide from the other servers where the primary's connections come from.
        try await announceBusPorts(busPorts)
        await primary.operate("CLUSTER", "SAVECONFIG")
        let id = try await primary.cli("CLUSTER", "MYID")
        await primary.killAndLoseData()
        let others = servers.filter { $0 !== primary }
        for links in lookups.links {
            await links[0].forwardNewConnections(to: primary.port, on: RedisServer.secondHost)
            await links[1].forwardNewConnections(to: others[0].port)
            await links[2].begin(FaultProxy.partitionID, .partitioned)
        }
        try await primary.restartOnSecondHost()
        try await waitUntil(others, list: ["\(id) \(RedisServer.secondHost):"])
        return {
            await primary.killAndLoseData()
            for links in lookups.links {
                for (link, server) in zip(links, servers) { await link.forwardNewConnections(to: server.port) }
            }
            await lookups.heal()
            try await primary.restart()
            try await waitUntil(others, list: ["\(id) 127.0.0.1:"])
        }
    }

    func settle() async throws {
        try await announceBusPorts(bus.ports(of: 0))
        try await cluster.waitUntilSettled()
    }

    func stop() async {
        await cluster.stop()
        await lookups.stop()
        await bus.stop()
    }

    /// Stops all messages between the primary and the other servers on the Cluster bus.
    private func cutOffBus(of primary: RedisServer) async throws -> Heal {
        if let certificate = primary.options.tls {
            // A link cannot read who sends an encrypted message. Instead, the primary stops trusting the others' authority.
            try await primary.configure("tls-ca-cert-file", certificate.certificatePath)
            for link in bus.links[0] { link.reset() }
            return { try await primary.configure("tls-ca-cert-file", certificate.authorityPath) }
        }
        // Every message on the bus names its sender in the header.
        let fromPrimary = LinkCondition(holdingConnectionsThatOpenWith: try await primary.cli("CLUSTER", "MYID"))
        for (server, link) in zip(servers, bus.links[0]) {
            await link.begin(FaultProxy.partitionID, server === primary ? .partitioned : fromPrimary)
        }
        return { await bus.heal() }
    }

    /// Has each server announce one of these as its bus port, which it forgets at a restart, and waits until all know that.
    private func announceBusPorts(_ ports: [Int]) async throws {
        for (server, port) in zip(servers, ports) { try await server.configure("cluster-announce-bus-port", "\(port)") }
        try await waitUntil(servers, list: ports.map { "@\($0)" })
    }

    /// Waits until each of `servers` has all these texts in its `CLUSTER NODES`.
    private func waitUntil(_ servers: [RedisServer], list texts: [String]) async throws {
        for server in servers {
            let isListed = await eventually(every: .milliseconds(50)) {
                let members = await server.operate("CLUSTER", "NODES")
                return texts.allSatisfy { members.contains($0) }
            }
            guard isListed else {
                throw ToolFailure(
                    "the server on port \(server.port) did not learn the new addresses: its CLUSTER NODES is missing one of \(texts)")
            }
        }
    }
}

extension RedisServer {
    fileprivate func busPort() async throws -> Int {
        let reply = try await cli("CONFIG", "GET", "cluster-port")
        guard let port = reply.split(separator: "\n").last.flatMap({ Int($0) }) else {
            throw ToolFailure("CONFIG GET cluster-port returned \(reply)")
        }
        return port
    }
}
