import NIOCore
import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// Servers that are killed (SIGKILL) and restart, and scripts that are forgotten.
@Suite("A killed server", .takesTurns, .timeLimit(.minutes(2)))
struct RestartTests {
    @Test("goes down and comes back up as another process that knows the scripts")
    func killAndRestart() async throws {
        try await withServerAndNode { server, node async throws in
            let before = try #require(try await node.onLoop(\.identity))
            await server.kill()
            try await node.waitForFault("the refusal of a new connection") {
                $0 == NodeFault(.notConnected, "cannot be reached: connection refused; check that the server is running at this address")
            }
            #expect(node.changes.prefix(2) == [true, false])
            #expect(try await node.onLoop { $0.capacity } == 0)
            try await server.restart()
            try await node.waitUntilUp()
            let after = try #require(try await node.onLoop(\.identity))
            #expect(after.runID != before.runID)
            #expect(after.readAt > before.readAt)
            #expect(try await server.cli("INFO", "server").contains("run_id:\(after.runID)"))
            #expect(try await node.fault == nil)
            // Up is announced once for each connection, and down in between.
            #expect(node.changes.filter { $0 }.count == 2)
            #expect(node.changes.last == true)
            for script in LockScripts.all { #expect(try await server.cli("SCRIPT", "EXISTS", script.digest) == "1", "\(script.name)") }
            #expect(try await node.fence(.fencedAcquire("k", .random())) > 0)
        }
    }

    @Test("loses the requests in flight, and none of them is sent again")
    func lost() async throws {
        try await withServerAndNode { server, node async throws in
            let token = LockToken.random()
            server.pause()
            let tickets = try await node.write([.acquire("k", token), .release("other", token), .fencedAcquire("f", token)])
            await server.kill()
            let answers = try await node.waitForAnswers(3)
            #expect(answers.map(\.ticket) == tickets)
            #expect(answers.map(\.vote) == [.unknown, .unknown, .unknown])
            try await server.restart()
            try await node.waitUntilUp()
            #expect(try await node.client.link.command(["PING"], timeout: .seconds(30)) == .status("PONG"))
            #expect(node.answers.count == 3)
            #expect(try await server.cli("DBSIZE") == "0")
        }
    }

    @Test("joins later when it is down at the start")
    func downAtStart() async throws {
        try await withRedisServer { server async throws in
            await server.kill()
            try await withNode(server.url) { node async throws in
                let fault = await #expect(throws: NodeFault.self) { try await node.client.link.waitUntilUp() }
                #expect(fault?.kind == .notConnected)
                #expect(node.changes.first == false)
                try await server.restart()
                try await node.waitUntilUp()
                #expect(try await node.ask(.acquire("k", .random())) == .granted())
            }
        }
    }

    @Test func `a tool's commands run although the server lacks their scripts`() async throws {
        try await withServerAndNode { server, node async throws in
            try await server.perform("SET", "k", "old")
            let script = LockScripts.replaceWithOptions
            let commands = [["EVALSHA", script.digest, "1", "k", "old", "new"], ["GET", "k"]].map { $0.map { Array($0.utf8) } }
            #expect(try await node.client.link.commands(commands, timeout: .seconds(30)).map(\.text) == ["OK", "new"])
            #expect(try await server.cli("SCRIPT", "EXISTS", script.digest) == "1")
        }
    }

    @Test("after SCRIPT FLUSH the node says that a script is missing and has done nothing; sent in full it is known again")
    func scriptFlush() async throws {
        try await withServerAndNode { server, node async throws in
            let token = LockToken.random()
            let requests: [TestNode.Request] = [
                .fencedAcquire("k", token), .raise("k", token, fence: 5), .extend("k", token), .release("k", token),
            ]
            try await server.perform("SCRIPT", "FLUSH")
            for request in requests { #expect(try await node.ask(request) == nil) }
            #expect(try await server.cli("DBSIZE") == "0")
            // An acquire without fencing needs no script.
            #expect(try await node.ask(.acquire("plain", token)) == .granted())

            #expect(try await node.fence(requests[0].inFull) > 0)
            #expect(try await node.ask(requests[1].inFull) == .granted())
            #expect(try await node.ask(requests[2].inFull) == .granted())
            #expect(try await node.ask(requests[3].inFull) == .granted())
            #expect(try await node.ask(TestNode.Request.enqueue("line", token).inFull) == .granted())
            let sweep = LockScripts.sweep([LockKey("other")], keyPrefix: "", fences: FencingParameters(quarantine: .seconds(60)), hint: 0)
            let link = node.client.link
            try await link.eventLoop.submit { link.sendRoutineScript(sweep) }.get()
            try await eventually("the sweep in full") { try await server.cli("SCRIPT", "EXISTS", LockScripts.sweep.digest) == "1" }
            for script in LockScripts.all where !script.name.hasSuffix("Shared") {
                #expect(try await server.cli("SCRIPT", "EXISTS", script.digest) == "1", "\(script.name)")
            }
            #expect(try await node.fence(requests[0]) > 0)
            #expect(node.changes == [true])
        }
    }

    @Test("if the server only closes the connection, the client reconnects to the same process")
    func clientKill() async throws {
        try await withServerAndNode { server, node async throws in
            let before = try #require(try await node.onLoop(\.identity))
            try await server.perform("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
            try await eventually("down and up again") { node.changes.filter { $0 }.count == 2 }
            let after = try #require(try await node.onLoop(\.identity))
            #expect(after.runID == before.runID)
            #expect(after.readAt > before.readAt)
            #expect(node.changes == [true, false, true])
        }
    }

    @Test("the connection goes by its name in CLIENT LIST")
    func clientName() async throws {
        var options = NodeClientOptions.test
        options.clientName = "redlock-test"
        try await withServerAndNode(options: options) { server, _ async throws in
            #expect(try await server.cli("CLIENT", "LIST").contains("name=redlock-test "))
        }
    }
}
