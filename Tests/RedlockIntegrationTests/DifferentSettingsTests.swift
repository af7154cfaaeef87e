import FaultyLinks
import Logging
import NIOCore
import NIOPosix
import RedisServers
import Redlock
import TestSupport
import Testing

/// Two clients that differ in a setting that all must share can hold the same lock, so the second one warns, pauses for
/// longer, or acquires no locks.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct DifferentSettingsTests {
    /// What a client logs about one that was there before, apart from what it says about the servers.
    private func warnings(
        _ fleet: RedisFleet, user: String = "", expecting expected: Int = 0, _ change: (inout RedlockConfiguration) -> Void
    ) async throws -> [String] {
        // A server may still list a client that has just shut down, and a warning of that one would be right.
        for server in fleet.servers {
            try await eventually("earlier clients are gone") { try await !server.cli("CLIENT", "LIST").contains(/name=(redlock|first);/) }
        }
        return try await withRedlock(fleet.urls, { $0.connection.clientName = "first" }) { first in
            try await first.acquire("a", ttl: .seconds(5), options: .manual).release()
            try await eventually("the first is connected to all") {
                var count = 0
                for server in fleet.servers where try await server.cli("CLIENT", "LIST").contains("name=first;") { count += 1 }
                return count == fleet.servers.count
            }
            let log = RecordedLog(from: .warning)
            var configuration = RedlockConfiguration.test(fleet.servers.map { "redis://\(user)127.0.0.1:\($0.port)" })
            change(&configuration)
            let second = try Redlock(configuration: configuration, logger: log.logger)
            for _ in 0..<3 { try await second.acquire("a", ttl: .seconds(5), options: .manual).release() }
            try await eventually("\(expected) warnings") { log.lines.count { $0.contains("other settings") } >= expected }
            await second.shutdown()
            return log.lines.filter { $0.contains("other settings") }
        }
    }

    @Test func `a client warns once of another one with other settings`() async throws {
        try await withRedisFleet(3) { fleet in
            let found = try await warnings(fleet, expecting: 1) { ($0.maxTTL, $0.lanes) = (.seconds(30), 3) }
            #expect(found.count == 1 && found[0].contains("first@127.0.0.1: maxTTL is 60 s, not 30 s"), "\(found)")
            #expect(try await warnings(fleet) { _ in }.isEmpty)
            #expect(try await warnings(fleet) { ($0.maxTTL, $0.keyPrefix) = (.seconds(30), "other:") }.isEmpty, "they use other locks")
        }
    }

    @Test func `other addresses of the same servers are no cause for a warning`() async throws {
        try await withRedisFleet(3) { fleet in
            try await withRedlock(fleet.urls, { $0.connection.clientName = "first" }) { first in
                try await first.acquire("a", ttl: .seconds(5), options: .manual).release()
                for server in fleet.servers {
                    try await eventually("the first is connected") { try await server.cli("CLIENT", "LIST").contains("name=first;") }
                }
                let log = RecordedLog(from: .notice)
                var configuration = RedlockConfiguration.test(fleet.servers.map { "redis+unix://\($0.unixSocketPath)" })
                configuration.connection.timeout = .seconds(30)
                let second = try Redlock(configuration: configuration, logger: log.logger)
                try await second.acquire("a", ttl: .seconds(5), options: .manual).release()
                try await eventually("the census") { log.lines.contains { $0.contains("another client") } }
                await second.shutdown()
                let lines = log.lines.filter { $0.contains("another client") }
                #expect(lines.allSatisfy { $0.hasPrefix("notice") && $0.contains("lists other hosts") }, "\(lines)")
            }
        }
    }

    private func refusal(of redlock: Redlock) async throws -> String {
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.tryAcquire("billing", ttl: .seconds(30), options: .manual)
        }
        #expect(error?.code == .unreachable)
        return error?.message ?? ""
    }

    @Test func `a client acquires nothing beside one with a conflicting node list, even on its slowest node`() async throws {
        try await withRedisFleet(3) { fleet in
            let proxy = try await FaultProxy(clients: 1, nodePorts: fleet.servers.map(\.port))
            try await ending(with: { await proxy.stop() }) {
                try await withRedlock(proxy.urls(for: 0)) { three in
                    // This client is connected first, and has found nobody.
                    _ = try await three.status(of: "billing")
                    try await eventually("it is connected to all") { try await fleet[2].cli("CLIENT", "LIST").contains("nodes3-") }
                    try await fleet[2].perform("ACL", "SETUSER", "blind", "on", ">pw", "~*", "&*", "+@all", "-client|list")
                    let blind = "redis://blind:pw@127.0.0.1:\(fleet[2].port)"
                    try await withRedlock([blind], { $0.connection.clientName = "one" }) { one in
                        let lease = try await one.acquire("billing", ttl: .seconds(30), options: .manual)
                        await proxy.links[0][2].begin(0, LinkCondition(delay: .milliseconds(100)))
                        // A census is recent enough for a second.
                        try await Task.sleep(for: .milliseconds(1_100))
                        #expect(try await refusal(of: three).contains("the client one@127.0.0.1, which lists 1 node instead of 3"))
                        await proxy.links[0][2].end(0)
                        try await eventually("it no longer announces its settings") {
                            try await !fleet[2].cli("CLIENT", "LIST").contains("nodes3-")
                        }
                        _ = try await three.status(of: "billing")
                        await lease.release()
                    }
                    try await three.acquire("billing", ttl: .seconds(30), waiting: .seconds(60), options: .manual).release()
                    #expect(try await fleet[2].cli("CLIENT", "LIST").contains("nodes3-"))

                    try await withRedlock([fleet[1].url], { $0.lanes = 2 }) { late in
                        #expect(try await refusal(of: late).contains("lists 3 nodes instead of 1"))
                        try await three.acquire("other", ttl: .seconds(30), options: .manual).release()
                    }
                }
            }
        }
    }

    /// Runs `body` with a new client that lists only `server`, which has 101 other connections.
    private func withCrowd(
        on server: RedisServer, after command: String, _ body: (Redlock, RecordedLog) async throws -> Void
    ) async throws {
        var crowd: [any Channel] = []
        defer { for channel in crowd { channel.close(promise: nil) } }
        for _ in 0...100 {
            let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            crowd.append(try await bootstrap.connect(host: "127.0.0.1", port: server.port).get())
        }
        try await eventually("the crowd is connected") { try await server.cli("CLIENT", "LIST").split(separator: "\n").count > 101 }
        try await server.perform(command.split(separator: " ").map(String.init))
        var configuration = RedlockConfiguration.test([server.url])
        (configuration.lanes, configuration.attemptTimeout, configuration.connection.timeout) = (1, .seconds(20), .seconds(20))
        let log = RecordedLog(from: .debug)
        let redlock = try Redlock(configuration: configuration, logger: log.logger)
        try await ending(with: { await redlock.shutdown() }) { try await body(redlock, log) }
    }

    @Test(arguments: ["SET redlock.probe:census0 1 PX 700", "CONFIG SET maxmemory 1"])
    func `a client finds a conflict on a crowded server, although it cannot take a turn at first`(obstacle: String) async throws {
        try await withRedisFleet(3) { fleet in
            try await withRedlock(fleet.urls) { three in
                try await three.acquire("a", ttl: .seconds(5), options: .manual).release()
                try await eventually("it is connected") { try await fleet[0].cli("CLIENT", "LIST").contains("nodes3-") }
                try await withCrowd(on: fleet[0], after: obstacle) { one, log in
                    _ = try await refusal(of: one)
                    try await eventually("the conflict") { log.lines.contains { $0.contains("lists 3 nodes instead of 1") } }
                }
            }
        }
    }

    @Test func `a client that gets no turn acquires locks all the same`() async throws {
        try await withRedisServer { server in
            try await withCrowd(on: server, after: "SET redlock.probe:census0 1") { redlock, _ in
                try await redlock.acquire("a", ttl: .seconds(5), options: .manual).release()
            }
        }
    }

    @Test func `a client keeps the longer quarantine of one that has left`() async throws {
        try await withRedisServer { server in
            try await server.admit()
            var configuration = RedlockConfiguration.test([server.url])
            (configuration.maxTTL, configuration.quarantinesRestartedNodes) = (.seconds(1), true)
            let log = RecordedLog(from: .notice)
            let short = try Redlock(configuration: configuration, logger: log.logger)
            try await ending(with: { await short.shutdown() }) {
                try await short.acquire("a", ttl: .seconds(1), options: .manual).release()
                try await withRedlock([server.url], { ($0.maxTTL, $0.connection.clientName) = (.seconds(600), "long") }) { _ in
                    try await eventually("a routine census") { log.lines.contains { $0.contains("long@127.0.0.1 has a larger maxTTL") } }
                }
                try await server.wipe()
                try await eventually("the quarantine") { short.outage?.retryAfter ?? .zero > .seconds(300) }
                #expect(short.outage?.message.contains("the client long@127.0.0.1 needs a longer pause") == true)
            }
        }
    }

    @Test func `a user who may not list clients is served all the same`() async throws {
        try await withRedisFleet(3) { fleet in
            for server in fleet.servers { try await server.perform("ACL", "SETUSER", "locks", "on", ">pw", "~*", "+@all", "-client|list") }
            #expect(try await warnings(fleet, user: "locks:pw@") { $0.maxTTL = .seconds(30) }.isEmpty)
        }
    }
}
