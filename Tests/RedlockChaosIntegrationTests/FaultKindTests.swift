import FaultyLinks
import Foundation
import RedisServers
import RedlockSimulation
import TestSupport
import Testing

@testable import RedlockChaos
@testable import RedlockNode

/// Each fault must do what it says to real nodes, and be undone. ``FaultProxyTests`` covers links, and ``RunTests`` clients.
@Suite(.takesTurns, .timeLimit(.minutes(1)))
struct FaultKindTests {
    /// Injects the fault into three nodes that all have a key, and undoes it afterwards.
    private func under(
        _ kind: FaultKind, seed: UInt64 = 1, _ body: (ChaosCluster, [Int]) async throws -> Void,
        afterwards: (ChaosCluster, [Int]) async throws -> Void = { _, _ in }
    ) async throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-test-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        var plan = RunPlan(folder: folder.path)
        plan.nodes = 3
        plan.clients = 1
        plan.faults = [kind]
        let cluster = try await ChaosCluster.start(plan, log: RunLog())
        do {
            for server in cluster.fleet.servers { try await server.perform("SET", Self.key, "value") }
            var random = PRNG(seed: seed)
            let injection = try await kind.inject(cluster, &random)
            #expect(!injection.nodes.isEmpty)
            try await body(cluster, injection.nodes)
            try await injection.undo()
            try await afterwards(cluster, injection.nodes)
            for server in cluster.fleet.servers { #expect(try await server.cli("PING") == "PONG") }
        } catch {
            Issue.record(error)
        }
        await cluster.stop()
    }

    /// The checkers assume that all nodes vote from the start, and would call a refusal in a quarantine untrue.
    @Test func `nodes with replicas begin admitted, like the others`() async throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-test-\(UUID())")
        defer { try? FileManager.default.removeItem(at: folder) }
        var plan = RunPlan(nodes: 3, clients: 1, folder: folder.path)
        plan.faults = [.promote]
        let cluster = try await ChaosCluster.start(plan, log: RunLog())
        try await ending(with: { await cluster.stop() }) {
            for (replica, primary) in zip(cluster.replicas, cluster.fleet.servers) { try await replica.copy(primary) }
            for server in cluster.fleet.servers {
                let identity = try ServerIdentity(ServerInfo(try await server.cli("INFO")), readAt: BootClock.now())
                let marker = try await server.command(AdmissionMark.query)
                #expect(AdmissionMark(marker, of: identity) == .admitted)
            }
        }
    }

    /// The key that a client stores when it takes a permit.
    private static let key = "\(ClientPlan.keyPrefix)permit#0"

    private func hasKey(_ cluster: ChaosCluster, _ node: Int) async throws -> Bool {
        try await cluster.fleet[node].cli("EXISTS", Self.key) == "1"
    }

    private func nodesWithKey(_ cluster: ChaosCluster) async throws -> [Int] {
        var nodes: [Int] = []
        for node in 0..<cluster.nodes where try await hasKey(cluster, node) { nodes.append(node) }
        return nodes
    }

    @Test(
        "Killed nodes are away; they come back without what they knew, or with it, and the others keep it",
        arguments: [(FaultKind.kill, false), (.majority, false), (.killDurable, true)])
    func killed(kind: FaultKind, keeps: Bool) async throws {
        try await under(kind) { (cluster, nodes) async throws in
            for node in 0..<cluster.nodes { #expect((cluster.fleet[node].pid == nil) == nodes.contains(node)) }
        } afterwards: { (cluster, nodes) async throws in
            #expect(try await nodesWithKey(cluster) == (0..<cluster.nodes).filter { keeps || !nodes.contains($0) })
        }
    }

    @Test("A rolling restart empties every node in the end")
    func rolling() async throws {
        try await under(.rolling) { (cluster, _) async throws in
            // A node that is just down does not answer.
            let areEmpty = await eventually { (try? await nodesWithKey(cluster))?.isEmpty ?? false }
            #expect(areEmpty)
        }
    }

    @Test("Paused nodes are stopped, and resume when the fault is undone", arguments: [FaultKind.pause, .pauseLong])
    func stopped(kind: FaultKind) async throws {
        func states(_ cluster: ChaosCluster) throws -> [Int: Bool] {
            let states = try ProcessTable.descendants(of: getpid())
            return Dictionary(uniqueKeysWithValues: (0..<cluster.nodes).map { ($0, cluster.fleet[$0].pid.flatMap { states[$0] } == "T") })
        }
        try await under(kind) { (cluster, nodes) async throws in
            #expect(try states(cluster).filter(\.value).keys.sorted() == nodes.sorted())
        } afterwards: { (cluster, _) async throws in
            #expect(try states(cluster).filter(\.value).isEmpty)
        }
    }

    @Test("Full nodes drop keys, and serve in between")
    func evicting() async throws {
        try await under(.evict) { (cluster, nodes) async throws in
            for node in nodes {
                // The volatile policies evict only keys that expire, as locks do.
                try await eventually("the expiry") { try await Int(cluster.fleet[node].cli("EXPIRE", Self.key, "600")) != nil }
                #expect(try await eventually { try await !hasKey(cluster, node) })
                #expect(try await eventually { try await cluster.fleet[node].cli("SET", "other", "value") == "OK" })
            }
        } afterwards: { (cluster, nodes) async throws in
            for node in nodes { #expect(try await cluster.fleet[node].cli("CONFIG", "GET", "maxmemory") == "maxmemory\n\(1 << 30)") }
        }
    }

    @Test("FLUSHALL empties the nodes that it names, and what clients leave on the others is found")
    func flushed() async throws {
        try await under(.flushall) { (cluster, nodes) async throws in
            let others = (0..<cluster.nodes).filter { !nodes.contains($0) }
            #expect(try await nodesWithKey(cluster) == others)
            #expect(try await cluster.remainingKeys().map(\.node) == others.map { $0 + 1 } && !others.isEmpty)
        }
    }

    @Test("SCRIPT FLUSH forgets scripts")
    func scripts() async throws {
        try await under(.scriptFlush) { (cluster, nodes) async throws in
            for node in nodes {
                let digest = try await cluster.fleet[node].cli("SCRIPT", "LOAD", "return 'nobody else loads this'")
                #expect(try await eventually { try await cluster.fleet[node].cli("SCRIPT", "EXISTS", digest) == "0" })
            }
        }
    }

    @Test("CLIENT KILL closes the connections of clients")
    func kicked() async throws {
        try await under(.kick) { (cluster, nodes) async throws in
            let client = try await connect(to: cluster.urls(for: 0)[nodes[0]])
            let first = try? await client.run("CLIENT", "ID")
            let isAnother = await eventually {
                let second = try? await client.run("CLIENT", "ID")
                return second != nil && second != first
            }
            #expect(isAnother)
            client.close()
        }
    }

    /// A connection can be closed before it is ready.
    private func connect(to url: String) async throws -> RecipeConnection {
        for _ in 0..<9 {
            if let client = try? await RecipeConnection(to: url, Conduct()) { return client }
        }
        return try await RecipeConnection(to: url, Conduct())
    }

    @Test("Replicas replace their primaries, and pass back the writes that they got, but not those that they missed")
    func promoted() async throws {
        try await under(.promote) { (cluster, nodes) async throws in
            for node in nodes {
                try await cluster.fleet[node].perform("SET", "missed", "value")
                let client = try await RecipeConnection(to: cluster.urls(for: 0)[node], Conduct())
                try await client.run("SET", "got", "value")
                #expect(try await client.run("EXISTS", "missed") == .integer(0))
                client.close()
            }
        } afterwards: { (cluster, nodes) async throws in
            for node in nodes { #expect(try await cluster.fleet[node].cli("EXISTS", "got", "missed") == "1") }
            #expect(try await cluster.fleet[nodes[0]].cli("EXISTS", "got") == "1")
        }
    }

    /// How far a node's wall clock is ahead.
    private func secondsAhead(_ cluster: ChaosCluster, _ node: Int) async throws -> Double {
        let time = try await cluster.fleet[node].cli("TIME").split(separator: "\n").compactMap { Double($0) }
        return time[0] + time[1] / 1e6 - Date().timeIntervalSince1970
    }

    @Test(
        "Stepped clocks are off by a second and more, and right again afterwards",
        .enabled(if: FaultKind.step.missing == nil, "needs Linux and a C compiler"))
    func stepped() async throws {
        try await under(.step) { (cluster, nodes) async throws in
            for node in nodes { #expect(try await eventually { try await abs(secondsAhead(cluster, node)) > 0.5 }) }
        } afterwards: { (cluster, nodes) async throws in
            for node in nodes { #expect(try await eventually { try await abs(secondsAhead(cluster, node)) < 0.5 }) }
        }
    }

    @Test("Fast clocks get ahead, on nodes that were emptied", .enabled(if: FaultKind.fast.missing == nil, "needs Linux and a C compiler"))
    func fast() async throws {
        try await under(.fast) { (cluster, nodes) async throws in
            #expect(nodes.count >= 2)
            #expect(try await nodesWithKey(cluster) == (0..<cluster.nodes).filter { !nodes.contains($0) })
            for node in nodes { #expect(try await eventually { try await secondsAhead(cluster, node) > 0.015 }) }
        } afterwards: { (cluster, nodes) async throws in
            for node in nodes { #expect(try await secondsAhead(cluster, node) < 0.01) }
        }
    }
}
