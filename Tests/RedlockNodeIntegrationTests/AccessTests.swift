import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// Passwords, users and databases. A refusal says what to change, but never shows the password.
@Suite("Access", .takesTurns, .timeLimit(.minutes(2)))
struct AccessTests {
    private static let password = "s e:c@r/e?t%"

    private func expectFault(
        _ url: String, _ kind: NodeFault.Kind, _ detail: String, sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
        let fault = try await faultOfConnecting(to: url)
        #expect(fault == NodeFault(kind, detail), sourceLocation: sourceLocation)
        for secret in ["secret", Self.password, "s%20e"] { #expect(!"\(fault)".contains(secret), sourceLocation: sourceLocation) }
    }

    @Test("with the correct password, the client connects")
    func rightPassword() async throws {
        try await withServerAndNode(.init(password: Self.password)) { server, node async throws in
            #expect(try await node.ask(.acquire("k", .random())) == .granted())
            #expect(try await server.cli("EXISTS", "k") == "1")
        }
        try await withServerAndNode(.init(password: Self.password, username: "locker")) { _, node async throws in
            #expect(try await node.client.link.command(["ACL", "WHOAMI"], timeout: .seconds(30)) == .bulk(Array("locker".utf8)))
        }
    }

    @Test func `a connection that has lost its login is replaced`() async throws {
        try await withServerAndNode(.init(password: Self.password)) { _, node async throws in
            _ = try await node.client.link.command(["RESET"], timeout: .seconds(30))
            #expect(try await node.ask(.acquire("k", .random())) == .unknown)
            try await node.waitUntilUp()
            #expect(try await node.ask(.acquire("k", .random())) == .granted())
        }
    }

    @Test("a wrong password, a wrong user and none at all are told apart")
    func wrongPassword() async throws {
        let wrong = "does not accept this user and password (WRONGPASS invalid username-password pair or user is disabled.)"
        try await withRedisServer(.init(password: Self.password)) { server async throws in
            try await expectFault("redis://:not-the-secret@127.0.0.1:\(server.port)", .denied, wrong)
            try await expectFault("redis://nobody:s%20e%3Ac%40r%2Fe%3Ft%25@127.0.0.1:\(server.port)", .denied, wrong)
            try await expectFault(
                "redis://127.0.0.1:\(server.port)", .denied,
                "requires a password (NOAUTH Authentication required.); add it to the URL: redis://:PASSWORD@host")
        }
    }

    @Test("a password for a server that has none is refused, with the server's words")
    func needlessPassword() async throws {
        try await withRedisServer { server async throws in
            try await expectFault(
                "redis://:secret@127.0.0.1:\(server.port)", .denied,
                "does not accept this user and password (ERR AUTH <password> called without any password configured for the default user. "
                    + "Are you sure your configuration is correct?); it has no password, so remove the credentials before the URL's @ or REDLOCK_PASSWORD"
            )
        }
    }

    @Test("a user without the ACL permission for INFO or for scripts is told which one it needs")
    func missingRights() async throws {
        try await withRedisServer { server async throws in
            let url = "redis://locker:secret@127.0.0.1:\(server.port)"
            try await server.perform("ACL", "SETUSER", "locker", "on", ">secret", "~*", "+@all", "-info")
            // Redis 7.0 says "this user", and later servers name the user.
            let dryRun = try await server.cli("ACL", "DRYRUN", "locker", "INFO")
            let denial = "NOPERM \(dryRun.contains("locker") ? "User locker" : "this user") has no permissions to run the"
            try await expectFault(url, .denied, "does not respond to INFO (\(denial) 'info' command); grant the user +info")
            try await server.perform("ACL", "SETUSER", "locker", "+info", "-@scripting")
            let alternative = try await RedisServer.supportsConditionalSet() ? ", or turn scripts off in all clients" : ""
            try await expectFault(
                url, .denied,
                "does not let this user run scripts (\(denial) 'script|load' command); grant the user +@scripting\(alternative)")
            // The permission for CLIENT SETNAME is optional.
            try await server.perform("ACL", "SETUSER", "locker", "+@scripting", "-client")
            try await withNode(url) { try await $0.waitUntilUp() }
        }
    }

    @Test("the documented minimum of ACL permissions is enough, and a denied request is a failure, not a refusal")
    func leastRights() async throws {
        try await withRedisServer { server async throws in
            let rights = ["+info", "+@scripting", "+set", "+get", "+del", "+pttl", "+pexpire", "+time"]
            try await server.perform("ACL", "SETUSER", "locker", "on", ">secret", "~lock/*", "~redlock.fence:lock/*")
            for right in rights { try await server.perform("ACL", "SETUSER", "locker", right) }
            try await withNode("redis://locker:secret@127.0.0.1:\(server.port)") { node async throws in
                try await node.waitUntilUp()
                let token = LockToken.random()
                let fence = try await node.fence(.fencedAcquire("lock/1", token))
                #expect(try await node.ask(.raise("lock/1", token, fence: fence + 1)) == .granted())
                #expect(try await node.ask(.extend("lock/1", token, ttl: .seconds(90))) == .granted())
                #expect(try await node.ask(.release("lock/1", token)) == .granted())
                #expect(try await node.ask(.acquire("lock/1", token)) == .granted())

                #expect(try await node.ask(.acquire("other", token)) == .failed)
                #expect(try await node.fault?.kind == .denied)
                #expect(try await node.ask(.fencedAcquire("other", token)) == .failed)
                #expect(try await node.ask(.release("other", token)) == .failed)
                #expect(try await node.isUp)
            }
        }
    }

    @Test("a database is selected, and one that is not there is named")
    func database() async throws {
        try await withRedisServer { server async throws in
            try await withNode("redis://127.0.0.1:\(server.port)/3") { node async throws in
                try await node.waitUntilUp()
                #expect(try await node.ask(.acquire("k", .random())) == .granted())
            }
            #expect(try await server.cli("EVAL", "redis.call('SELECT', 3) return redis.call('EXISTS', 'k')", "0") == "1")
            #expect(try await server.cli("EXISTS", "k") == "0")
            try await expectFault("redis://127.0.0.1:\(server.port)/99", .denied, "has no database 99 (ERR DB index is out of range)")
        }
    }

    @Test("a server that has reached its limit of clients says so")
    func maxClients() async throws {
        try await withServerAndNode(.init(extra: ["maxclients 2"])) { server, _ async throws in
            try await withNode(server.url) { second async throws in
                try await second.waitUntilUp()
                let fault = try await faultOfConnecting(to: server.url)
                // The server hangs up at once; its error message may be lost.
                #expect(
                    fault
                        == NodeFault(
                            .notServing, "has reached its limit of clients (ERR max number of clients reached); raise maxclients")
                        || fault.detail.hasPrefix("closed the connection while it was being set up"))
            }
        }
    }

    @Test("a replica, a full server and one that cannot save fail a request and say why")
    func notServing() async throws {
        try await withServerAndNode { server, node async throws in
            try await server.perform("SET", "filler", String(repeating: "x", count: 10_000))
            try await server.perform("CONFIG", "SET", "maxmemory", "1")
            #expect(try await node.ask(.acquire("k", .random())) == .failed)
            #expect(try await node.fault?.detail.hasPrefix("is out of memory (OOM command not allowed") == true)
            #expect(try await node.ask(.fencedAcquire("k", .random())) == .failed)
            #expect(try await node.fault?.detail.hasPrefix("is out of memory (OOM ") == true)
            try await server.perform("CONFIG", "SET", "maxmemory", "0")

            // That primary does not exist, but the server is a replica all the same.
            let master = try HeldPort()
            try await server.perform("REPLICAOF", "127.0.0.1", "\(master.number)")
            #expect(try await node.ask(.acquire("k", .random())) == .failed)
            // The request fails with READONLY. The handshake of the next connection finds the replica a moment later.
            try await node.waitForFault("it is called a replica") { $0.detail.hasPrefix("is a replica, which may lose locks") }
            #expect(try await server.cli("EXISTS", "k") == "0")
            withExtendedLifetime(master) {}
        }
    }
}
