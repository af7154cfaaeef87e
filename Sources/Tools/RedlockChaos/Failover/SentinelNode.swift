import CommandOutput
import FaultyLinks
import RedisServers

/// A primary, a replica and three Sentinels, which fail over by themselves.
struct SentinelNode: FailoverNode {
    private let group: SentinelGroup
    /// The links from each client to each Sentinel.
    private let lookups: FaultProxy

    private static let failoverAttempts = 8
    private static let failoverAttemptTime = Duration.seconds(8)

    init(clients: Int) async throws {
        group = try await SentinelGroup.start()
        lookups = try await FaultProxy(clients: clients, nodePorts: group.sentinels.map(\.port))
    }

    var servers: [RedisServer] { group.servers }

    func url(for client: Int) -> String { "redis+sentinel://\(lookups.hosts(for: client))/\(group.options.name)" }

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

    /// Repeats the request, because a Sentinel refuses it during another failover, and abandons one that takes too long.
    func changeRoles() async throws {
        let former = try await primary()
        let sentinel = group.sentinels[0]
        for _ in 0..<Self.failoverAttempts {
            let namesFormer = try await sentinel.cli("SENTINEL", "GET-MASTER-ADDR-BY-NAME", group.options.name).hasSuffix("\(former.port)")
            if namesFormer { _ = try await sentinel.cli("SENTINEL", "FAILOVER", group.options.name) }
            let hasChanged = try await eventually(within: Self.failoverAttemptTime, every: .milliseconds(50)) {
                try await primary() !== former
            }
            if hasChanged { return }
        }
        throw ToolFailure("SENTINEL FAILOVER did not replace the primary; the Sentinel's log ends with: \(sentinel.log.suffix(1_000))")
    }

    func settle() async throws { try await group.waitUntilSettled() }

    func stop() async {
        await lookups.stop()
        await group.stop()
    }
}
