import Logging
import RedisServers
import Redlock
import TestSupport
import Testing

/// Two clients that differ in a setting that all must share can hold the same lock, so the second one says it.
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
            try await first.acquire("a", ttl: .seconds(5)).release()
            try await eventually("the first is connected to all") {
                var count = 0
                for server in fleet.servers where try await server.cli("CLIENT", "LIST").contains("name=first;") { count += 1 }
                return count == fleet.servers.count
            }
            let log = RecordedLog(from: .warning)
            var configuration = RedlockConfiguration.test(fleet.servers.map { "redis://\(user)127.0.0.1:\($0.port)" })
            change(&configuration)
            let second = try Redlock(configuration: configuration, logger: log.logger)
            for _ in 0..<3 { try await second.acquire("a", ttl: .seconds(5)).release() }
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
                try await first.acquire("a", ttl: .seconds(5)).release()
                for server in fleet.servers {
                    try await eventually("the first is connected") { try await server.cli("CLIENT", "LIST").contains("name=first;") }
                }
                let log = RecordedLog(from: .notice)
                var configuration = RedlockConfiguration.test(fleet.servers.map { "redis+unix://\($0.unixSocketPath)" })
                configuration.connection.timeout = .seconds(30)
                let second = try Redlock(configuration: configuration, logger: log.logger)
                try await second.acquire("a", ttl: .seconds(5)).release()
                try await eventually("the census") { log.lines.contains { $0.contains("another client") } }
                await second.shutdown()
                let lines = log.lines.filter { $0.contains("another client") }
                #expect(lines.allSatisfy { $0.hasPrefix("notice") && $0.contains("names other hosts") }, "\(lines)")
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
