import FaultyLinks
import Logging
import RedisServers
import Redlock
import RedlockNode
import TestSupport
import Testing

/// What lookups through real Sentinels say about a wrong set-up, and that following the advice ends with a lock.
@Suite(.takesTurns, .timeLimit(.minutes(3))) struct LookupAdviceTests: FailoverSuite {
    private static let withoutFailovers = SentinelGroup.Options(downAfterMilliseconds: 600_000)

    private func monitor(port: Int, in group: SentinelGroup) async throws {
        for sentinel in group.sentinels {
            try await sentinel.perform("SENTINEL", "REMOVE", group.options.name)
            try await sentinel.perform("SENTINEL", "MONITOR", group.options.name, "127.0.0.1", "\(port)", "2")
        }
    }

    private func details(of redlock: Redlock, say text: String) async throws {
        try await eventually("the outage's details say \(text)") { redlock.outage?.debugDescription.contains(text) == true }
    }

    private func expectLock(from redlock: Redlock, on group: SentinelGroup) async throws {
        try await FailoverDeployment(url: group.url, prefix: "", primary: { group.servers[0] }, failOver: {}, crash: {}).admit()
        try await redlock.withLock("r") { #expect($0.isValid) }
    }

    @Test func `a primary that cannot be reached, or is a replica, is named with its address`() async throws {
        try await withSentinelGroup(Self.withoutFailovers) { group in
            let replica = group.servers[1]
            try await monitor(port: replica.port, in: group)
            try await withClients([group.url]) { mine, _ in
                try await outage(of: mine, says: "127.0.0.1:\(replica.port) is a replica, as during a failover; run `redlock doctor`")
                try await details(of: mine, say: "which is a replica; if that lasts longer than a failover")
                await replica.kill()
                try await outage(of: mine, says: "127.0.0.1:\(replica.port) refuses connections")
                try await details(of: mine, say: "monitor an address that clients can reach")
                try await monitor(port: group.servers[0].port, in: group)
                try await expectLock(from: mine, on: group)
            }
        }
    }

    @Test func `Sentinels that know the primary under different addresses agree`() async throws {
        try await withSentinelGroup(Self.withoutFailovers) { group in
            let proxy = try await FaultProxy(clients: 1, nodePorts: [group.servers[0].port])
            await group.sentinels[0].kill()
            try await group.sentinels[1].perform("SENTINEL", "REMOVE", group.options.name)
            try await group.sentinels[1].perform("SENTINEL", "MONITOR", group.options.name, "127.0.0.1", "\(proxy.links[0][0].port)", "2")
            try await withClients([group.url]) { mine, _ in try await expectLock(from: mine, on: group) }
            await proxy.stop()
        }
    }

    @Test func `one name for several Sentinels is logged`() async throws {
        try await withSentinelGroup(Self.withoutFailovers) { group in
            let proxy = try await FaultProxy(clients: 1, nodePorts: [group.sentinels[0].port])
            let link = proxy.links[0][0]
            let log = RecordedLog(from: .warning)
            let url = "redis+sentinel://127.0.0.1:\(link.port)/\(group.options.name)?failover=1s"
            try await withClients([url], maxTTL: .seconds(4), log: log) { _, _ in
                try await eventually("the client warns", within: .seconds(90)) {
                    await link.forwardNewConnections(to: group.sentinels[Int.random(in: 0...1)].port)
                    return log.lines.contains { $0.contains("routes to several Sentinels in turn") }
                }
            }
            await proxy.stop()
            try await withClients([group.url]) { mine, _ in try await expectLock(from: mine, on: group) }
        }
    }

    @Test(.long) func `a client with another URL, which restarts the pause again and again, is named as the cause`() async throws {
        try await withRedisServer { server in
            let log = RecordedLog(from: .warning)
            try await withClients([server.url + "?failover=100ms"], maxTTL: .seconds(4), log: log) { mine, _ in
                try await eventually("the client names the cause", within: .seconds(90)) {
                    guard let own = TermMarker(try await server.cli("GET", TermMarker.key(prefix: "")))?.term else { return false }
                    let throughSentinels = Term(runID: own.runID, replicationID: own.replicationID, epoch: 5)
                    try await server.perform(TermMarker.command(recording: throughSentinels, TermMarker.Evidence(), prefix: ""))
                    return log.lines.contains { $0.contains("use one URL for this prefix, in all clients together") }
                }
                try await mine.withLock("r", ttl: .seconds(4)) { #expect($0.isValid) }
            }
        }
    }
}
