import CommandOutput
import FaultyLinks
import Foundation
import RedisServers
import RedlockCore
import RedlockNode
import RedlockSimulation

/// Everything that a fault can affect: nodes, links and clients.
struct ChaosCluster: RunStage {
    let plan: RunPlan
    let log: RunLog
    let fleet: RedisFleet
    /// Of the first nodes, a majority, if a fault needs them.
    let replicas: [RedisServer]
    /// The protected resource; no fault touches it.
    let vault: RedisServer
    let proxy: FaultProxy
    /// The harness's own clients. There are none if a user's service is tested.
    let crew: ClientProcesses
    var copies: ServiceCopies?
    private let nodeClocks: NodeClocks?

    /// The `maxmemory` of the `caches`, which the clients never fill.
    static let cacheSize = "1gb"

    /// The lines of redis.conf that let a bare majority of the nodes evict keys. The others keep testing the path for servers that can't.
    ///
    /// The policy applies from the start, because clients notice a change only with their periodic check. Only `allkeys-lru` also
    /// evicts the marker in which clients record a loss.
    private static func cacheSettings(of node: Int, among nodes: Int) -> [String] {
        guard node <= nodes / 2 else { return [] }
        return ["maxmemory \(cacheSize)", "maxmemory-policy \(node.isMultiple(of: 2) ? "volatile-lru" : "allkeys-lru")"]
    }

    /// Starts all servers and the proxy; the clients come later.
    static func start(_ plan: RunPlan, log: RunLog, servers: RedisServer.Options = .init()) async throws -> ChaosCluster {
        let needs = plan.faults.reduce(into: Set<FaultKind.Need>()) { $0.formUnion($1.needs) }
        let clocks = needs.contains(.clocks) ? try await NodeClocks(inReportOf: plan) : nil
        try await clocks?.verify(on: servers.program)
        // Replicas would need certificates too.
        let isEncrypted = plan.service == nil && plan.settings.usesTLS && needs.isDisjoint(with: [.replicas, .unencryptedLinks])
        let certificate = isEncrypted ? try await CertificateAuthority().certificate(hosts: ["localhost"]) : nil
        let firstDurable = needs.contains(.durability) ? plan.nodes - max(plan.nodes / 2, 1) : plan.nodes
        let fleet = try await RedisFleet.start(
            (0..<plan.nodes).map { node in
                let extra = servers.extra + (needs.contains(.caches) ? cacheSettings(of: node, among: plan.nodes) : [])
                return .init(
                    tls: certificate, appendonly: node >= firstDurable, extra: extra, variables: clocks?.variables(node) ?? [:],
                    program: servers.program)
            })
        let copied = needs.contains(.replicas) ? fleet.servers.prefix(plan.nodes / 2 + 1) : []
        let replicas = try await RedisFleet.start(copied.map { .init(extra: ["replicaof 127.0.0.1 \($0.port)"]) }).servers
        // A server gets a new replication id with its first replica, which would void an earlier admission.
        for (replica, primary) in zip(replicas, copied) { try await replica.copy(primary) }
        for server in fleet.servers { try await server.admit() }
        let vault = try await RedisServer.start(.init(program: servers.program))
        let proxy = try await FaultProxy(clients: plan.clients, nodePorts: fleet.servers.map(\.port))
        var random = PRNG(seed: plan.seed)
        let ownClients = plan.service == nil ? plan.clients : 0
        let plans = (0..<ownClients).map { client in
            ClientPlan(
                process: client + 1, firstLease: 0, seed: random.next(),
                nodes: proxy.urls(for: client, trusting: certificate?.authorityPath), vault: vault.url, resources: plan.resources,
                ttl: plan.ttl, maxTTL: plan.maxTTL, quarantine: plan.quarantine, settings: plan.settings, history: "",
                runsJobs: !plan.faults.contains { $0.isWatched && !$0.isRefusal })
        }
        return ChaosCluster(
            plan: plan, log: log, fleet: fleet, replicas: replicas, vault: vault, proxy: proxy,
            crew: ClientProcesses(plans, folder: plan.folder, log: log), nodeClocks: clocks)
    }

    func stop() async {
        await proxy.stop()
        for (node, server) in fleet.servers.enumerated() {
            try? ReportFolder(plan.folder).write(Data(server.log.utf8), to: "node-\(node + 1).log")
        }
        await concurrently(fleet.servers + replicas + [vault]) { await $0.stop() }
    }

    func urls(for client: Int) -> [String] { proxy.urls(for: client, trusting: fleet[0].options.tls?.authorityPath) }

    /// The processes that take locks.
    var processes: any Crew { copies ?? crew }

    var nodes: Int { plan.nodes }
    var clients: Int { plan.clients }
    /// The most nodes that can be away while locks are still given.
    var minority: Int { (nodes - 1) / 2 }
    /// The nodes that can evict keys.
    var caches: [Int] { fleet.servers.indices.filter { fleet[$0].options.extra.contains("maxmemory \(Self.cacheSize)") } }
    /// The nodes that keep what they know on disk.
    var durableNodes: [Int] { fleet.servers.indices.filter { fleet[$0].options.appendonly } }

    func someNodes(_ count: Int, _ random: inout PRNG) -> [Int] { some(count, of: nodes, &random) }
    func someNodes(_ random: inout PRNG) -> [Int] { someNodes(1 + random.below(nodes), &random) }
    func someClients(_ count: Int, _ random: inout PRNG) -> [Int] { some(count, of: clients, &random) }
    func someClients(_ random: inout PRNG) -> [Int] { someClients(1 + random.below(clients), &random) }
    /// So many that no lock can be granted without them.
    func majority(_ random: inout PRNG) -> [Int] { someNodes(minority + 1 + random.below(nodes - minority), &random) }

    private func some(_ count: Int, of all: Int, _ random: inout PRNG) -> [Int] {
        Array((0..<all).shuffled(using: &random).prefix(count))
    }

    func sentence(_ injection: Injection) -> String {
        let client = copies == nil ? (one: "client", many: "clients") : (one: "copy", many: "copies")
        let node = (one: "node", many: "nodes")
        let whom = [(client, injection.clients, clients), (node, injection.nodes, nodes)].compactMap { noun, numbers, all -> String? in
            if numbers.isEmpty { return nil }
            if numbers.count == all, all > 1 { return "all \(noun.many)" }
            return "\(numbers.count == 1 ? noun.one : noun.many) \(numbers.sorted().map { "\($0 + 1)" }.joined(separator: ", "))"
        }
        return injection.what + (whom.isEmpty ? "" : ": \(whom.joined(separator: "; "))")
    }

    /// The clients in a lock's wait queue, as the first node that answers has them.
    func queuedClients() async -> [Int] {
        let script = """
            local all = {}
            for _, line in ipairs(KEYS) do for _, member in ipairs(redis.call('ZRANGE', line, 0, -1)) do all[#all + 1] = member end end
            return all
            """
        let lines = (0..<plan.resources).map { ClientPlan.key($0).waitQueueName }
        for server in fleet.servers {
            guard let members = try? await server.command(["EVAL", script, "\(lines.count)"] + lines, seconds: 1) else { continue }
            return members.split(separator: "\n").compactMap { LockValue(Array($0.utf8)).name.flatMap(ClientPlan.client) }
        }
        return []
    }

    var clocks: NodeClocks {
        get throws {
            guard let nodeClocks else { throw ToolFailure("the nodes were started without clocks that can be set") }
            return nodeClocks
        }
    }

    /// Makes links worse until the injection is undone: those of some clients to some nodes, or of all clients.
    func worsen(_ condition: LinkCondition, _ what: String, nodes: [Int], clients: [Int]? = nil) async -> Injection {
        // No other fault has this number.
        let fault = Int.random(in: .min ... .max)
        let links = proxy.links(clients ?? Array(0..<self.clients), nodes)
        // At once, because links in many small pieces keep the proxy busy.
        await concurrently(links) { await $0.begin(fault, condition) }
        return Injection(what, nodes: nodes, clients: clients ?? []) { await concurrently(links) { await $0.end(fault) } }
    }

    func wipe(_ nodes: [Int]) async throws { try await concurrently(nodes) { try await fleet[$0].wipe() } }

    func divert(_ node: Int, to port: Int) async { for link in proxy.links(Array(0..<clients), [node]) { await link.divert(to: port) } }

    func stallWitness(of node: Int) -> RedisServer { fleet[node] }

    func remainingKeys() async throws -> [RemainingKey] { try await RemainingKey.all(on: fleet.servers.map { ($0, ClientPlan.keyPrefix) }) }
}

extension NodeClocks {
    static let folderName = "clocks"

    fileprivate init(inReportOf plan: RunPlan) async throws {
        let folder = ReportFolder(plan.folder).claimFolder(Self.folderName)
        let names = Self.fileNames(nodes: plan.nodes)
        try folder.prepare(needing: names.contains)
        for name in names { try folder.claim(name) }
        try await self.init(folder: folder.path, nodes: plan.nodes)
    }

    /// Throws unless a server of this program follows its clock. A server that cannot load the library starts all the same.
    fileprivate func verify(on program: String) async throws {
        let step: TimeInterval = 3_600
        let steppedTime = Date().timeIntervalSince1970 + step
        try set([0], milliseconds: Int64(step * 1_000))
        let server = try await RedisServer.start(.init(variables: variables(0), program: program))
        let reply = try await server.cli("TIME")
        await server.stop()
        try set([0])
        if let seconds = TimeInterval(reply.prefix(while: \.isNumber)), seconds > steppedTime - step / 2 { return }
        let cause =
            server.log.contains("cannot be preloaded")
            ? "cannot load a library from the report's folder; give --report a path without spaces or colons that is not mounted noexec"
            : "ignores LD_PRELOAD; use a dynamically linked one"
        throw ToolFailure("clock faults would have no effect, because \(program) \(cause)")
    }
}
