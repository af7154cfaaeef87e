import RedisServers
import Redlock
import TestSupport
import Testing

/// A client without scripts on real servers. It needs `SET … IFEQ`, so the installed redis-server decides which of
/// the two tests runs. Fixtures/servers/run runs this suite on both kinds of server.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct WithoutScriptsTests {
    /// Runs `body` with three servers whose ACL allows no scripts, and a client that uses none.
    private func withClientWithoutScripts(_ body: (RedisFleet, Redlock) async throws -> Void) async throws {
        try await withRedisFleet(3) { fleet in
            let permissions = ["reset", "on", "nopass", "~locks:*", "-@all", "+set", "+get", "+info", "+acl"]
            for server in fleet.servers { try await server.perform(["ACL", "SETUSER", "default"] + permissions) }
            func configure(_ configuration: inout RedlockConfiguration) {
                configuration.usesScripts = false
                configuration.fencing = false
                configuration.keyPrefix = "locks:"
            }
            try await withRedlock(fleet.urls, configure) { redlock in try await body(fleet, redlock) }
        }
    }

    @Test(.enabled("needs Valkey 8.1 or Redis 8.4; Fixtures/servers/run runs it") { try await RedisServer.supportsConditionalSet() })
    func `a lock is acquired, extended and released with SET alone`() async throws {
        try await withClientWithoutScripts { fleet, redlock in
            let lease = try await redlock.acquire("a", ttl: .seconds(10), options: .manual)
            #expect(try await redlock.tryAcquire("a", ttl: .seconds(10), options: .manual) == nil)
            try await lease.extend()
            await lease.release()
            let next = try #require(
                try await redlock.tryAcquire("a", ttl: .seconds(10), options: .manual), "a released lock is free at once")

            // Neither an extension nor a release touches the key of another holder.
            for server in fleet.servers { try await server.perform("SET", "locks:a", "somebody else") }
            await #expect(throws: RedlockError.self) { try await next.extend() }
            await next.release()
            for server in fleet.servers {
                #expect(try await server.cli("GET", "locks:a") == "somebody else")
            }
        }
    }

    @Test(.enabled("needs a server older than Valkey 8.1 or Redis 8.4") { try await !RedisServer.supportsConditionalSet() })
    func `a server without IFEQ is refused, and the error says so`() async throws {
        try await withClientWithoutScripts { _, redlock in
            let error = await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("a", ttl: .seconds(10), options: .manual) }
            #expect(error?.code == .unreachable && error?.nodes.isEmpty == false)
            #expect(error?.nodes.allSatisfy { $0.reason?.contains("does not know SET with IFEQ") == true } == true)
        }
    }
}
