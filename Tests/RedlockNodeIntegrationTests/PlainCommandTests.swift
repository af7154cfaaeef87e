import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// Arbitrary commands, with which tools inspect a node.
@Suite("Plain commands", .takesTurns, .timeLimit(.minutes(2)))
struct PlainCommandTests {
    @Test("a reply of any kind is a value, an error too")
    func replies() async throws {
        try await withServerAndNode { _, node async throws in
            func run(_ arguments: String...) async throws -> RESPValue {
                try await node.client.link.command(arguments, timeout: .seconds(30))
            }
            #expect(try await run("PING") == .status("PONG"))
            #expect(try await run("GET", "none") == .null)
            #expect(try await run("INCR", "n") == .integer(1))
            #expect(try await run("MGET", "n", "none") == .array([.bulk(Array("1".utf8)), .null]))
            guard case .error(let text) = try await run("INCR") else { return #expect(Bool(false), "no error") }
            #expect(text.hasPrefix("ERR wrong number of arguments"))
            let bytes: [UInt8] = [0, 255, 13, 10]
            #expect(try await node.client.link.commands([[Array("ECHO".utf8), bytes]], timeout: .seconds(30)) == [.bulk(bytes)])
        }
    }

    @Test("a command that times out fails; the connection stays open, and the late reply is discarded")
    func timeout() async throws {
        try await withServerAndNode { server, node async throws in
            server.pause()
            for _ in 0..<3 {
                await #expect(throws: NodeFault(.timedOut, "did not respond within 50 ms")) {
                    try await node.client.link.command(["ECHO", "first"], timeout: .milliseconds(50))
                }
            }
            async let second = node.client.link.command(["ECHO", "second"], timeout: .seconds(60))
            let ticket = try await node.write([.acquire("k", .random())])[0]
            server.resume()
            #expect(try await second == .bulk(Array("second".utf8)))
            #expect(try await node.waitForAnswers(1) == [try #require(node.answers.first)])
            #expect(node.answers.map(\.ticket) == [ticket])
            #expect(node.answers.map(\.vote) == [.granted()])
            #expect(try await node.client.link.command(["ECHO", "third"], timeout: .seconds(60)) == .bulk(Array("third".utf8)))
            #expect(node.changes == [true])
        }
    }

    @Test("closing fails the commands in flight at once, and all later ones")
    func close() async throws {
        try await withServerAndNode { server, node async throws in
            let closed = NodeFault(.closed, "was closed by this program")
            server.pause()
            let tickets = try await node.write([.acquire("k", .random()), .release("k", .random())])
            let command = Task { try await node.client.link.command(["PING"], timeout: .seconds(60)) }
            // Lets the command be sent. If it is not sent yet, it fails with the same fault.
            try await Task.sleep(for: .milliseconds(50))
            node.client.link.close()
            await #expect(throws: closed) { try await command.value }
            #expect(try await node.waitForAnswers(2).map(\.ticket) == tickets)
            #expect(node.answers.map(\.vote) == [.unknown, .unknown])
            await #expect(throws: closed) { try await node.client.link.command(["PING"]) }
            await #expect(throws: closed) { try await node.client.link.waitUntilUp() }
            node.client.link.close()
            #expect(try await node.fault == closed)
            #expect(try await node.onLoop { $0.capacity } == 0)
        }
    }

    @Test("closing while a connection is being made fails the calls that wait for it")
    func closeWhileConnecting() async throws {
        try await FakeServer.with(.silence) { server async throws in
            try await withNode(server.url) { node async throws in
                try await eventually("a connection") { server.accepted == 1 }
                let up = Task { try await node.client.link.waitUntilUp() }
                try await Task.sleep(for: .milliseconds(20))
                node.client.link.close()
                await #expect(throws: NodeFault(.closed, "was closed by this program")) { try await up.value }
                // No reconnect follows. That can be observed only for a limited time.
                try await Task.sleep(for: .milliseconds(200))
                #expect(server.accepted == 1)
            }
        }
    }

    @Test("without a connection a command fails at once, and says why there is none")
    func notConnected() async throws {
        let port = try HeldPort()
        let node = try TestNode("redis://127.0.0.1:\(port.number)")
        await #expect(throws: NodeFault(.notConnected, "is not connected yet")) { try await node.client.link.command(["PING"]) }
        node.client.link.close()
        withExtendedLifetime(port) {}
    }
}
