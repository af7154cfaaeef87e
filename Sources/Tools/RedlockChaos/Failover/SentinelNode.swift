import CommandOutput
import FaultyLinks
import RedisServers

/// A primary, two replicas and three Sentinels, which fail over by themselves.
struct SentinelNode: FailoverNode {
    private let group: SentinelGroup
    /// The links from each client to each Sentinel.
    private let lookups: FaultProxy
    var proxy: FaultProxy { lookups }

    private static let failoverAttempts = 8
    private static let failoverAttemptTime = Duration.seconds(8)
    /// A time in seconds that no run reaches while it waits for locks.
    private static let endless = 86_400

    init(_ options: RedisServer.Options, clients: Int) async throws {
        group = try await SentinelGroup.start(SentinelGroup.Options(replicas: 2, servers: options))
        lookups = try await FaultProxy(clients: clients, nodePorts: group.sentinels.map(\.port))
        try await reader.configure("replica-priority", "0")
    }

    var servers: [RedisServer] { group.servers }

    /// The replica that is never promoted, so that each primary has a known successor.
    private var reader: RedisServer { servers[2] }

    func url(for client: Int) -> String {
        group.options.servers.groupURL(kind: "sentinel", ports: lookups.ports(of: client), name: group.options.name)
    }

    func primary() async throws -> RedisServer { try await group.primary() }

    func replica(of primary: RedisServer) -> RedisServer { primary === servers[0] ? servers[1] : servers[0] }

    func replace(_ primary: RedisServer) async throws { _ = try await group.primary(otherThan: primary) }

    func partition(_ primary: RedisServer, with stranded: [Int]) async throws -> Heal {
        await lookups.cutOff(stranded)
        try await primary.serveOnly(stranded)
        try await replace(primary)
        return {
            await lookups.heal()
            try await primary.listenAgain()
        }
    }

    func changeRoles() async throws { try await group.handOver(to: replica(of: try await primary())) }

    /// Repeats the request, because a Sentinel refuses it during another failover, and abandons one that takes too long.
    func forceRoles() async throws {
        let former = try await primary()
        let sentinel = group.sentinels[0]
        for _ in 0..<Self.failoverAttempts {
            // A Sentinel refuses while another failover is under way.
            if try await announces(sentinel, former) { try? await sentinel.perform("SENTINEL", "FAILOVER", group.options.name) }
            let hasChanged = try await eventually(within: Self.failoverAttemptTime, every: .milliseconds(50)) {
                try await primary() !== former
            }
            if hasChanged { return try await former.replicate(try await primary()) }
        }
        throw ToolFailure("SENTINEL FAILOVER did not replace the primary; the Sentinel's log ends with: \(sentinel.log.suffix(1_000))")
    }

    /// Kills the primary and one Sentinel while the reader is ahead of the successor, and waits until the other two
    /// Sentinels announce the successor.
    ///
    /// The reader then needs a full synchronization, which stays pending until the repair, as with a large data set.
    /// For so long, the leading Sentinel's failover is unfinished, and the majority depends on that Sentinel.
    func killWithSentinel(_ primary: RedisServer) async throws -> Heal {
        let successor = replica(of: primary)
        let victim = group.sentinels[0]
        let survivors = Array(group.sentinels.dropFirst())
        let usualTimeout = try await victim.state(of: group.options.name)["failover-timeout"] ?? ""
        try await successor.configure("repl-diskless-sync-delay", "\(Self.endless)")
        successor.pause()
        await primary.operate("CLIENT", "KILL", "TYPE", "replica")
        // A message is replicated like a write, and leaves no key behind.
        await primary.operate("PUBLISH", "chaos", "only for the reader")
        try await reader.waitUntilSynced(with: primary)
        await victim.kill()
        await primary.kill()
        successor.resume()
        guard await successor.becomesPrimary() else { throw ToolFailure("the two remaining Sentinels did not promote the replica") }
        // Not before the promotion, because this timeout also delays the next election after a split vote.
        try await setFailoverTimeout("\(Self.endless * 1_000)", on: survivors)
        for sentinel in survivors {
            let isAnnounced = try await eventually(every: .milliseconds(50)) { try await announces(sentinel, successor) }
            guard isAnnounced else { throw ToolFailure("the Sentinel on port \(sentinel.port) did not announce the promoted replica") }
        }
        return {
            try await successor.configure("repl-diskless-sync-delay", "0")
            try await setFailoverTimeout(usualTimeout, on: survivors)
            try await victim.restart()
            try await primary.restart()
        }
    }

    func settle() async throws { try await group.waitUntilSettled() }

    func stop() async {
        await lookups.stop()
        await group.stop()
    }

    /// Whether a Sentinel tells ordinary clients that `server` is the primary.
    private func announces(_ sentinel: RedisSentinel, _ server: RedisServer) async throws -> Bool {
        try await sentinel.cli("SENTINEL", "GET-MASTER-ADDR-BY-NAME", group.options.name).hasSuffix("\(server.port)")
    }

    private func setFailoverTimeout(_ milliseconds: String, on sentinels: [RedisSentinel]) async throws {
        for sentinel in sentinels {
            try await sentinel.perform("SENTINEL", "SET", group.options.name, "failover-timeout", milliseconds)
        }
    }
}
