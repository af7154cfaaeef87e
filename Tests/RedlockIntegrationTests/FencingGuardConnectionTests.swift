import FaultyLinks
import Foundation
import NIOCore
import NIOPosix
import RedisServers
import Redlock
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// The connection of a `RedisFencingGuard` with a plain URL.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct FencingGuardConnectionTests {
    /// A little longer than `GuardedConnection.idleLimit`.
    private static let quietSpell = Duration.milliseconds(5_500)

    private static func withGuardBehindProxy(_ test: (RedisFencingGuard, FaultLink, RedisServer) async throws -> Void) async throws {
        try await withRedisServer { server in
            let proxy = try await FaultProxy(clients: 1, nodePorts: [server.port])
            try await ending(with: proxy.stop) {
                try await test(try await RedisFencingGuard(proxy.urls(for: 0)[0]), proxy.links([0], [0])[0], server)
            }
        }
    }

    private static func scriptCalls(on server: RedisServer) async throws -> Substring? {
        ServerInfo(try await server.cli("INFO", "commandstats"))["cmdstat_eval"]?.split(separator: ",").first
    }

    @Test func `accesses work after a gateway has forgotten the idle connection, and run once`() async throws {
        try await Self.withGuardBehindProxy { shop, gateway, server in
            try await shop.set("stock", to: "10", fencingToken: 5)
            gateway.forget()
            try await Task.sleep(for: Self.quietSpell)
            try await withThrowingDiscardingTaskGroup { accesses in
                for number in 0..<8 { accesses.addTask { try await shop.set("stock/\(number)", to: "9", fencingToken: 5) } }
            }
            #expect(try await Self.scriptCalls(on: server) == "calls=9")
        }
    }

    @Test func `an idle connection that works stays, although no new one would be accepted`() async throws {
        try await withRedisServer(.init(password: "old")) { server in
            let shop = try await RedisFencingGuard(server.url)
            try await server.perform("CONFIG", "SET", "requirepass", "new")
            try await Task.sleep(for: Self.quietSpell)
            #expect(try await shop.get("stock", fencingToken: 5) == nil)
        }
    }

    @Test func `after a quiet spell, accesses wait together for a short pause of writes`() async throws {
        try await withRedisServer { server in
            let shop = try await RedisFencingGuard(server.url)
            try await Task.sleep(for: Self.quietSpell)
            try await server.perform("CLIENT", "PAUSE", "400", "WRITE")
            try await withThrowingDiscardingTaskGroup { accesses in
                for number in 0..<3 {
                    accesses.addTask { try await shop.set("stock/\(number)", to: "9", fencingToken: 5) }
                    try await Task.sleep(for: .milliseconds(50))
                }
            }
            #expect(try await Self.scriptCalls(on: server) == "calls=3")
        }
    }

    /// A probe comes behind a slow access if the quiet spell ends during that access.
    @Test func `a probe does not abort a slow command that is ahead of it`() async throws {
        try await withRedisServer { server in
            let client = try CommandClient(NodeEndpoint(server.url), on: MultiThreadedEventLoopGroup.singleton.next())
            let link = client.link
            defer { withExtendedLifetime(client) { link.close() } }
            try await link.waitUntilUp()
            async let reply = link.command(["BLPOP", "nothing", "0.3"], timeout: .seconds(30))
            _ = try await eventually(within: .seconds(1)) { try await link.eventLoop.submit { link.unanswered > 0 }.get() }
            try await link.probe()
            #expect(try await reply == .null)
        }
    }

    @Test func `a busy connection stays`() async throws {
        try await withRedisServer { server in
            let shop = try await RedisFencingGuard(server.url)
            func connections() async throws -> [Substring] {
                let clients = try await server.cli("CLIENT", "LIST").split(whereSeparator: \.isNewline)
                return clients.filter { $0.contains(" name=redlock ") }.map { $0.prefix { $0 != " " } }
            }
            let before = try await connections()
            let end = ContinuousClock.now + Self.quietSpell
            while .now < end {
                try await shop.set("stock", to: "10", fencingToken: 5)
                try await Task.sleep(for: .milliseconds(50))
            }
            #expect(try await connections() == before && before.count == 1)
        }
    }

    @Test func `after the server has closed the connection, a command awaits the next one`() async throws {
        try await withRedisServer { server in
            let client = try CommandClient(NodeEndpoint(server.url), on: MultiThreadedEventLoopGroup.singleton.next())
            let link = client.link
            defer { withExtendedLifetime(client) { link.close() } }
            try await link.waitUntilUp()
            // The server closes the connection, so this command has failed by the time that the link is down.
            _ = try? await link.commands([["QUIT"], ["PING"]].map { $0.map { Array($0.utf8) } }, timeout: .seconds(30))
            try await link.waitUntilUp(failingFast: true)
            #expect(try await link.command(["PING"], timeout: .seconds(30)) == .status("PONG"))
        }
    }

    @Test func `while the server is down, an access fails without a new attempt to connect`() async throws {
        try await withRedisServer { server in
            let shop = try await RedisFencingGuard(server.url)
            await server.kill()
            // Attempts to connect soon come only once a second, so these accesses would exceed the suite's time limit if each awaited one.
            for _ in 0..<300 {
                let error = await #expect(throws: RedlockError.self) { try await shop.get("stock", fencingToken: 5) }
                try #require(error?.code == .unreachable)
            }
            try await server.restart()
            try await eventually("the guard is back") { (try? await shop.set("stock", to: "10", fencingToken: 5)) != nil }
        }
    }

    @Test func `an access whose outcome is unknown is not repeated`() async throws {
        try await Self.withGuardBehindProxy { shop, gateway, server in
            await gateway.begin(0, LinkCondition(holdsReplies: true))
            let error = await #expect(throws: RedlockError.self) { try await shop.set("stock", to: "10", fencingToken: 5) }
            #expect(error?.message.hasSuffix("did not respond within 1 s") == true, "\(String(describing: error))")
            await gateway.end(0)
            try await eventually("the write has run") { try await server.cli("GET", "stock") == "10" }
            #expect(try await Self.scriptCalls(on: server) == "calls=1")
        }
    }

    /// The shorter block ends within the tolerance of the `LatenessMonitor`.
    @Test(arguments: [1.05, 1.5])
    func `a reply that has arrived while the event loop was blocked is no timeout`(seconds: Double) async throws {
        try await withRedisServer { server in
            let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
            let client = try CommandClient(NodeEndpoint(server.url), on: group.next())
            try await client.link.waitUntilUp()
            // The server answers after the block has begun, and well within the timeout.
            group.next().scheduleRepeatedTask(initialDelay: .zero, delay: .milliseconds(1)) { poll in
                guard client.link.unanswered > 0 else { return }
                poll.cancel()
                Thread.sleep(forTimeInterval: seconds)
            }
            #expect(try await client.link.command(["BLPOP", "nothing", "0.2"]) == .null)
            client.link.close()
            try await group.shutdownGracefully()
        }
    }
}
