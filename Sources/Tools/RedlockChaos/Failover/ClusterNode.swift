import CommandOutput
import FaultyLinks
import RedisServers
import RedlockNode

/// The locks' hash slot in a Cluster of three primaries and three replicas, which fail over by themselves.
struct ClusterNode: FailoverNode {
    private let cluster: RedisCluster
    /// The links from each client to the three Cluster nodes that its URL lists.
    private let lookups: FaultProxy
    /// One link in front of each server's Cluster bus, which all other servers use.
    private let bus: FaultProxy
    private let slot = ClusterSlots.slot(of: FailoverPlan.keyPrefix.utf8)

    private static let listedNodes = 3
    /// The `cluster-node-timeout` of a primary that is cut off, in milliseconds. With the usual one, it would refuse
    /// writes before its replica is elected, and the clients' own rules would not be tested.
    private static let cutOffNodeTimeout = 600_000

    init(clients: Int) async throws {
        cluster = try await RedisCluster.start()
        lookups = try await FaultProxy(clients: clients, nodePorts: cluster.servers.prefix(Self.listedNodes).map(\.port))
        bus = try await FaultProxy(clients: 1, nodePorts: try await concurrently(cluster.servers) { try await $0.busPort() })
        try await routeBusThroughLinks()
    }

    var servers: [RedisServer] { cluster.servers }

    func url(for client: Int) -> String { "redis+cluster://\(lookups.hosts(for: client))" }

    func primary() async throws -> RedisServer { try await cluster.owner(ofSlot: slot) }

    func replica(of primary: RedisServer) async throws -> RedisServer { try await cluster.replica(of: primary) }

    func replace(_ primary: RedisServer) async throws { _ = try await cluster.owner(ofSlot: slot, otherThan: primary) }

    func partition(_ primary: RedisServer, with stranded: [Int]) async throws -> Heal {
        let successor = try await replica(of: primary)
        // Every message on the bus names its sender in the header.
        let fromPrimary = LinkCondition(holdingConnectionsThatOpenWith: try await primary.cli("CLUSTER", "MYID"))
        try await primary.configure("cluster-node-timeout", "\(Self.cutOffNodeTimeout)")
        for (server, link) in zip(servers, bus.links[0]) {
            await link.begin(FaultProxy.partitionID, server === primary ? .partitioned : fromPrimary)
        }
        await lookups.cutOff(stranded)
        try await primary.serveOnly(stranded)
        // The servers cannot agree on an owner, because the former primary goes on naming itself.
        let isElected = await eventually(within: .seconds(60), every: .milliseconds(50)) {
            await successor.operate("INFO", "replication").contains("role:master")
        }
        guard isElected else { throw ToolFailure("the Cluster did not replace the primary that was cut off") }
        return {
            await bus.heal()
            await lookups.heal()
            try await primary.listenAgain()
            try await primary.configure("cluster-node-timeout", "\(RedisCluster.Options().nodeTimeoutMilliseconds)")
        }
    }

    func changeRoles() async throws { try await cluster.failOver(slot: slot) }

    /// Moves the locks' slot to another primary, and pauses when half of its keys have moved.
    func migrateSlot(pausingFor pause: Duration) async throws {
        let migration = try await cluster.beginMoving(slot: slot)
        let keys = try await migration.remainingKeys()
        try await migration.move(Array(keys.prefix(keys.count / 2 + 1)))
        try? await Task.sleep(for: pause)
        try await migration.finish()
    }

    func settle() async throws {
        try await routeBusThroughLinks()
        try await cluster.waitUntilSettled()
    }

    func stop() async {
        await cluster.stop()
        await lookups.stop()
        await bus.stop()
    }

    /// Has each server announce its link as its bus port, which it forgets at a restart, and waits until all know that.
    private func routeBusThroughLinks() async throws {
        let ports = bus.ports(of: 0)
        for (server, port) in zip(servers, ports) { try await server.configure("cluster-announce-bus-port", "\(port)") }
        for server in servers {
            let isRouted = await eventually(every: .milliseconds(50)) {
                let members = await server.operate("CLUSTER", "NODES")
                return ports.allSatisfy { members.contains("@\($0)") }
            }
            guard isRouted else { throw ToolFailure("the server on port \(server.port) did not learn the announced bus ports") }
        }
    }
}

extension RedisServer {
    fileprivate func busPort() async throws -> Int {
        let reply = try await cli("CONFIG", "GET", "cluster-port")
        guard let port = reply.split(separator: "\n").last.flatMap({ Int($0) }) else {
            throw ToolFailure("CONFIG GET cluster-port was answered with \(reply)")
        }
        return port
    }
}
