import NIOCore
import NIOPosix
import RedisServers
import RedlockCore
import RedlockNode
import RedlockNodeModel
import TestSupport
import Testing

/// Compares the models of Sentinels and Cluster nodes with real ones.
///
/// Real witnesses learn from each other in their own time, so each comparison is repeated until it holds.
@Suite(.takesTurns, .timeLimit(.minutes(3)))
struct WitnessContractTests {
    private static let host = "127.0.0.1"

    // MARK: Sentinels

    @Test("Simulated Sentinels answer like real ones, also while the leader of a failover waits for a replica")
    func sentinels() async throws {
        try await withSentinelGroup(.init(replicas: 2, downAfterMilliseconds: 120_000)) { group in
            let name = group.options.name
            let former = group.servers[0]
            var models: [SimulatedSentinel] = []
            for sentinel in group.sentinels {
                #expect(try await sentinel.cli("SENTINEL", "SET", name, "failover-timeout", "120000") == "OK")
                let id = try await sentinel.cli("SENTINEL", "MYID")
                models.append(SimulatedSentinel(id: id, monitoring: Self.address(of: former), as: name))
            }
            try await expectSameReplies(from: group, and: models)

            // With a wrong password, the replica that is not promoted cannot synchronize with the one that is.
            for replica in group.servers.dropFirst() { #expect(try await replica.cli("CONFIG", "SET", "masterauth", "wrong") == "OK") }
            let promoted = try await group.failOver()
            var states: [[String: String]] = []
            for sentinel in group.sentinels { states.append(try await sentinel.state(of: name)) }
            let leader = try #require(states.firstIndex { $0["failover-state"] == "reconf_slaves" })
            let epoch = try #require(states[leader]["config-epoch"].flatMap { UInt64($0) })
            models[leader].promote(Self.address(of: promoted), epoch: epoch)
            for index in models.indices { models[index].learn(primary: Self.address(of: promoted), epoch: epoch) }
            #expect(epoch > 0 && models[leader].monitored == Self.address(of: former))
            try await expectSameReplies(from: group, and: models)

            for replica in group.servers.dropFirst() { #expect(try await replica.cli("CONFIG", "SET", "masterauth", "") == "OK") }
            models[leader].finishFailover()
            try await expectSameReplies(from: group, and: models)
        }
    }

    private static func address(of server: RedisServer) -> SimulatedSentinel.Address { .init(host: host, port: server.port) }

    private func expectSameReplies(from group: SentinelGroup, and models: [SimulatedSentinel]) async throws {
        let questions = ["MASTER", "GET-MASTER-ADDR-BY-NAME"].flatMap {
            [["SENTINEL", $0, group.options.name], ["SENTINEL", $0, "other"]]
        }
        for (sentinel, var model) in zip(group.sentinels, models) {
            let monitored = try #require(group.servers.first { $0.port == model.monitored.port })
            model.runID = try #require(ServerInfo(try await monitored.cli("INFO", "server"))["run_id"])
            try await withInspector(of: Self.host, sentinel.port) { client in
                for command in questions + [["SENTINEL", "MYID"]] {
                    let modelled = model.reply(to: command.map { Array($0.utf8) })
                    try await expectReply(to: command, on: client, toEqual: modelled, reducedBy: Self.modelledFields)
                }
            }
        }
    }

    /// Reduces a reply to `SENTINEL MASTER` to the fields and flags that the model has, and leaves other replies as they are.
    private static func modelledFields(of reply: RESPValue) -> RESPValue {
        guard case .array(let items) = reply, items.first?.text == "name" else { return reply }
        var fields: [String] = []
        for index in stride(from: 0, to: items.count - 1, by: 2) {
            let (name, value) = (items[index].text ?? "", items[index + 1].text ?? "")
            guard ["name", "ip", "port", "runid", "flags", "failover-state", "config-epoch"].contains(name) else { continue }
            let flags = value.split(separator: ",").filter { $0 == "master" || $0 == "failover_in_progress" }
            fields.append("\(name)=\(name == "flags" ? flags.joined(separator: ",") : value)")
        }
        return .status(fields.joined(separator: " "))
    }

    // MARK: A Cluster

    private static let hostname = "locks.test"
    private static let key = "{redlock}"
    private static var clusterOptions: RedisCluster.Options {
        .init(servers: .init(extra: ["cluster-announce-hostname \(hostname)"]), nodeTimeoutMilliseconds: 15_000)
    }

    @Test("Simulated Cluster nodes answer like real ones, with each preferred endpoint, and after a failover", .long)
    func cluster() async throws {
        try await withRedisCluster(Self.clusterOptions) { cluster in
            var views = try await Self.views(of: cluster)
            for endpoint in SimulatedClusterNode.PreferredEndpoint.allCases {
                for (index, server) in cluster.servers.enumerated() {
                    #expect(try await server.cli("CONFIG", "SET", "cluster-preferred-endpoint-type", endpoint.rawValue) == "OK")
                    views[index].preferredEndpoint = endpoint
                    try await expectSameReplies(from: Self.host, server.port, and: views[index])
                }
            }

            let promoted = try await cluster.failOver(slot: ClusterSlots.slot(of: Self.key.utf8))
            let primary = try #require(cluster.servers.firstIndex { $0 === promoted })
            let epoch = try #require(UInt64(try await Self.ownLine(of: promoted)[6]))
            for (index, server) in cluster.servers.enumerated() {
                views[index].learn(primary: primary, epoch: epoch)
                try await expectSameReplies(from: Self.host, server.port, and: views[index])
            }
        }
    }

    @Test(
        "A Cluster node that returns at a new address keeps the old one in its own replies, as the model does", .long,
        .enabled(if: RedisServer.hasSecondHost, "needs a second loopback address"))
    func movedClusterNode() async throws {
        try await withRedisCluster(Self.clusterOptions) { cluster in
            var views = try await Self.views(of: cluster)
            let owner = try await cluster.owner(ofSlot: ClusterSlots.slot(of: Self.key.utf8))
            let moved = try #require(cluster.servers.firstIndex { $0 === owner })
            try await owner.restartOnSecondHost()
            for (index, server) in cluster.servers.enumerated() {
                views[index].learn(ip: RedisServer.secondHost, of: moved)
                try await expectSameReplies(from: index == moved ? RedisServer.secondHost : Self.host, server.port, and: views[index])
            }
        }
    }

    /// The view of each server of a new Cluster, whose first half are the primaries of the second.
    private static func views(of cluster: RedisCluster) async throws -> [SimulatedClusterNode] {
        let shardCount = cluster.servers.count / 2
        var members: [SimulatedClusterNode.Member] = []
        for (index, server) in cluster.servers.enumerated() {
            let line = try await ownLine(of: server)
            let busPort = try #require(Int(line[1].drop { $0 != "@" }.dropFirst().prefix(while: \.isNumber)))
            members.append(.init(id: line[0], ip: host, port: server.port, busPort: busPort, hostname: hostname, shard: index % shardCount))
        }
        let shards = (0..<shardCount).map { index in
            let slots = index * ClusterSlots.count / shardCount...(index + 1) * ClusterSlots.count / shardCount - 1
            return SimulatedClusterNode.Shard(slots: slots, primary: index, epoch: UInt64(index + 1))
        }
        return members.indices.map { SimulatedClusterNode(of: $0, members: members, shards: shards) }
    }

    /// The fields of a server's own line in `CLUSTER NODES`.
    private static func ownLine(of server: RedisServer) async throws -> [String] {
        let lines = try await server.cli("CLUSTER", "NODES").split(whereSeparator: \.isNewline)
        return try #require(lines.first { $0.contains("myself") }).split(separator: " ").map { String($0) }
    }

    private func expectSameReplies(from host: String, _ port: Int, and view: SimulatedClusterNode) async throws {
        try await withInspector(of: host, port) { client in
            for command in [["CLUSTER", "NODES"], ["CLUSTER", "SLOTS"], ["GET", Self.key], ["EVAL", "return nil", "1", Self.key]] {
                // The owner executes the commands on the key, which both return nil.
                let modelled = view.reply(to: command.map { Array($0.utf8) }) ?? .null
                try await expectReply(to: command, on: client, toEqual: modelled, reducedBy: Self.withoutPingTimes)
            }
        }
    }

    /// Sorts the lines of `CLUSTER NODES` and removes their times of ping and pong. Leaves other replies as they are.
    private static func withoutPingTimes(_ reply: RESPValue) -> RESPValue {
        guard let text = reply.text else { return reply }
        let lines = text.split(whereSeparator: \.isNewline).map { line in
            let fields = line.split(separator: " ")
            return (fields.prefix(4) + fields.dropFirst(6)).joined(separator: " ")
        }
        return .status(lines.sorted().joined(separator: "\n"))
    }

    // MARK: Asking

    /// Runs `body` with a client that sends only the commands that it is given.
    private func withInspector(of host: String, _ port: Int, _ body: (CommandClient) async throws -> Void) async throws {
        let endpoint = try NodeEndpoint("redis://\(host):\(port)")
        let client = try CommandClient(inspecting: endpoint, options: .test, on: MultiThreadedEventLoopGroup.singleton.next())
        defer { client.link.close() }
        try await eventually("a connection") { (try? await client.link.waitUntilUp()) != nil }
        try await body(client)
    }

    /// Repeats a command until its reply equals the model's in all that `reduce` keeps.
    private func expectReply(
        to command: [String], on client: CommandClient, toEqual modelled: RESPValue?, reducedBy reduce: (RESPValue) -> RESPValue
    ) async throws {
        let expected = modelled.map(reduce)
        var real: RESPValue?
        do {
            try await eventually("the model's reply to \(command)") {
                real = reduce(try await client.link.command(command, timeout: .seconds(30)))
                return real == expected
            }
        } catch {
            #expect(real == expected)
            throw error
        }
    }
}
