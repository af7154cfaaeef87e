import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// The other end is not Redis, or there is none. Every attempt must end with a reason.
@Suite("Odd servers", .takesTurns, .timeLimit(.minutes(2)))
struct OddServerTests {
    private static var impatient: NodeClientOptions {
        var options = NodeClientOptions.test
        options.connectTimeout = .milliseconds(300)
        return options
    }

    @Test(
        "bytes that are not RESP are reported as such",
        arguments: [
            "HTTP/1.1 400 Bad Request\r\n\r\n", "220 mail.example.com ESMTP\r\n", "SSH-2.0-OpenSSH_9.2\r\n",
            "\u{15}\u{3}\u{3}\0\u{2}\u{2}\n",
            "*1000000000\r\n", "$-5\r\n", String(repeating: "*1\r\n", count: 1_000),
        ])
    func garbage(text: String) async throws {
        for behaviour in [FakeServer.Behaviour.say(text), .sayAndClose(text)] {
            try await FakeServer.with(behaviour) { server async throws in
                let fault = try await faultOfConnecting(to: server.url)
                #expect(fault.kind == .protocolViolation)
                #expect(fault.detail.hasPrefix("sent "))
            }
        }
    }

    @Test(
        "a server that speaks RESP but is not Redis is reported as such",
        arguments: [
            "+OK\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n", "$-1\r\n$-1\r\n", "+OK\r\n$13\r\nrun_id:abc\r\nx\r\n",
            "+OK\r\n*0\r\n",
        ])
    func notRedis(text: String) async throws {
        try await FakeServer.with(.say(text)) { server async throws in
            let fault = try await faultOfConnecting(to: server.url)
            #expect(
                fault
                    == NodeFault(
                        .protocolViolation,
                        "has no run_id and uptime in INFO, so it is not Redis or Valkey, or a proxy is in front of it; "
                            + "use a Redis or Valkey server that clients reach without a proxy, \(SharedSettings.inAllClients)"))
        }
    }

    @Test("a reply without a request is a protocol violation")
    func surplus() async throws {
        let info = "run_id:a\r\nuptime_in_seconds:1\r\n"
        let digests = LockScripts.all.map { "$40\r\n\($0.digest)\r\n" }.joined()
        let handshakeKind = "+OK\r\n$\(info.utf8.count)\r\n\(info)\r\n-ERR This instance has cluster support disabled\r\n\(digests)$-1\r\n"
        try await FakeServer.with(.say(handshakeKind)) { server async throws in
            try await withNode(server.url) { try await $0.waitUntilUp() }
        }
        // The client asks for the time at once, so the first reply is to that.
        try await FakeServer.with(.say(handshakeKind + "+OK\r\n+OK\r\n")) { server async throws in
            try await withNode(server.url) { node async throws in
                try await node.waitForFault { $0 == NodeFault(.protocolViolation, "sent a reply to nothing") }
                #expect(node.changes.contains(false))
            }
        }
    }

    @Test("a server that accepts and stays silent times out, and is retried")
    func silence() async throws {
        try await FakeServer.with(.silence) { server async throws in
            try await withNode(server.url, options: Self.impatient) { node async throws in
                let fault = await #expect(throws: NodeFault.self) { try await node.client.link.waitUntilUp() }
                #expect(fault?.isConnectTimeout == true, "\(fault as Any)")
                try await eventually("another attempt") { server.accepted > 1 }
            }
        }
    }

    @Test("a server that closes the connection at once is reported as such, and is retried")
    func closes() async throws {
        try await FakeServer.with(.close) { server async throws in
            try await withNode(server.url) { node async throws in
                let fault = await #expect(throws: NodeFault.self) { try await node.client.link.waitUntilUp() }
                #expect(fault?.kind == .notConnected)
                #expect(fault?.detail.hasPrefix("closed the connection") == true, "\(fault?.detail ?? "")")
                try await eventually("another attempt") { server.accepted > 2 }
                #expect(node.changes.allSatisfy { !$0 })
            }
        }
    }

    @Test("a port on which nobody listens refuses")
    func refused() async throws {
        try await withRedisServer { server async throws in
            await server.kill()
            let fault = try await faultOfConnecting(to: server.url)
            #expect(
                fault
                    == NodeFault(.notConnected, "cannot be reached: connection refused; check that the server is running at this address")
            )
        }
    }

    @Test("a name that cannot be resolved is named")
    func unresolvable() async throws {
        // The C library knows without asking the DNS that this machine has no such network interface.
        let fault = try await faultOfConnecting(to: "redis://[fe80::1%25nowhere]:6379")
        #expect(
            fault == NodeFault(.notConnected, "has a name that cannot be resolved (fe80::1%nowhere); check its spelling and the DNS"))
    }

    @Test("the client connects over a Unix socket, and reports a missing socket file")
    func unixSocket() async throws {
        try await withRedisServer { server async throws in
            let url = "redis+unix://\(server.unixSocketPath)"
            try await withNode(url) { node async throws in
                try await node.waitUntilUp()
                #expect(try await node.fence(.fencedAcquire("k", .random())) > 0)
                #expect(try await server.cli("EXISTS", "k") == "1")
                await server.kill()
                try await node.waitForFault { $0.detail.hasPrefix("cannot be reached: ") }
                try await server.restart()
                try await node.waitUntilUp()
                #expect(try await faultOfConnecting(to: url + "/inner").detail == "cannot be reached: Not a directory")
            }
        }
        let fault = try await faultOfConnecting(to: "redis+unix:///nonexistent/redis.sock")
        #expect(fault == NodeFault(.notConnected, "cannot be reached: there is no such socket file; check that the server is running"))
    }

    @Test("localhost is found by whichever of its addresses somebody listens on")
    func localhost() async throws {
        try await withRedisServer { server async throws in
            try await withNode("redis://localhost:\(server.port)") { try await $0.waitUntilUp() }
        }
    }
}
