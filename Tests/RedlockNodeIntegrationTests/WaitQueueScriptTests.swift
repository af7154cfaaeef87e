import NIOCore
import RedisServers
import RedlockCore
import RedlockNode
import Synchronization
import TestSupport
import Testing

/// The behaviour of the wait queue that only a real server shows (Protocol.md#wait-queue).
/// `ScriptStoryTests` has the rules.
@Suite("Wait queue", .takesTurns, .timeLimit(.minutes(2)))
struct WaitQueueScriptTests {
    /// A client in the wait queue. Its member and its token are as long as real ones.
    private struct Waiter {
        let member: String
        let token: String
        let since: String

        init(_ letter: Character, since: Int) {
            member = String(repeating: letter, count: 32)
            token = String(repeating: letter.uppercased(), count: 32)
            self.since = "\(since)"
        }
    }

    private static let holder = String(repeating: "H", count: 32)
    private let a = Waiter("a", since: 1)
    private let b = Waiter("b", since: 2)

    /// A server on which another client holds "k".
    private func withHeldLock(_ body: (RedisServer) async throws -> Void) async throws {
        try await withRedisServer { server async throws in
            try await server.perform("SET", "k", Self.holder, "PX", "30000")
            try await body(server)
        }
    }

    /// Runs the enqueue script for a waiter, and returns the reply.
    ///
    /// - Parameters:
    ///   - lifetime: how long the entry stays valid, in milliseconds. The default outlasts any delay on a busy machine.
    ///   - hint: 0 without fencing.
    @discardableResult
    private func enqueue(
        _ waiter: Waiter, on server: RedisServer, listens: Bool = false, lifetime: Int = 600_000, hint: Int = 0
    ) async throws -> Int {
        let script = LockScripts.enqueue.withEntryLifetime(milliseconds: lifetime)
        #expect(script != LockScripts.enqueue.source)
        let answer = try await server.cli(
            "EVAL", script, "1", "k", waiter.token, "30000", waiter.member, waiter.since, "", listens ? "5" : "0", "\(hint)", "1000000",
            "60000")
        return try #require(Int(answer), "\(answer)")
    }

    private func release(_ token: String, of waiter: Waiter? = nil, on server: RedisServer) async throws -> String {
        try await server.command(["EVAL", LockScripts.release.withEntryLifetime(), "1", "k", token] + (waiter.map { [$0.member] } ?? []))
    }

    private func queue(_ server: RedisServer) async throws -> [String] {
        try await server.cli("ZRANGE", "redlock.line:k", "0", "-1").split(separator: "\n").map(String.init)
    }

    @Test("the keys of a wait queue expire, and are deleted when nobody waits")
    func expiry() async throws {
        try await withHeldLock { server async throws in
            try await enqueue(a, on: server)
            for key in ["redlock.line:k", "redlock.turn:k"] { #expect(try await server.milliseconds("PTTL", key) > 0) }
            #expect(try await release(Self.holder, on: server) == "1")
            #expect(try await release(a.token, of: a, on: server) == "1")
            #expect(try await server.cli("DBSIZE") == "0")
        }
    }

    @Test("a server whose memory is full gives neither the lock nor a queue entry, and still releases the lock")
    func fullMemory() async throws {
        try await withHeldLock { server async throws in
            try await server.perform("CONFIG", "SET", "maxmemory", "1")
            func enqueue() async throws -> String {
                try await server.cli(
                    "EVAL", LockScripts.enqueue.source, "1", "k", a.token, "30000", a.member, a.since, "", "5", "1", "1000000", "60000")
            }
            #expect(try await enqueue().contains("OOM"))
            #expect(try await server.cli("EXISTS", "redlock.line:k", "redlock.turn:k") == "0")
            #expect(try await release(Self.holder, on: server) == "1")
            #expect(try await enqueue().contains("OOM"))
            #expect(try await server.cli("DBSIZE") == "0")
        }
    }

    @Test("a server whose memory is full extends shares, raises fencing tokens, and lets operators release locks by force")
    func extendingWithFullMemory() async throws {
        try await withRedisServer { server async throws in
            let own = b.token
            #expect(try await server.cli("EVAL", LockScripts.acquireShared.source, "1", "k", a.token, "20000") == "1")
            try await server.perform("SET", "own", own, "PX", "30000")
            try await server.perform("CONFIG", "SET", "maxmemory", "1")
            #expect(try await server.cli("SET", "new", "1").contains("OOM"))
            #expect(try await server.cli("EVAL", LockScripts.extendShared.source, "1", "k", a.token, "40000") == "1")
            #expect(try await server.cli("EVAL", LockScripts.raise.source, "2", "own", "fence", own, "7", "60000") == "1")
            #expect(try await server.cli("GET", "fence") == "7")
            #expect(try await server.cli("EVAL", LockScripts.forceReleaseSource, "1", "own", own, own, "60000") == "1")
            #expect(try await server.cli("EXISTS", "own", "redlock.broken:own:\(own)") == "1")
        }
    }

    @Test("a lock that cannot be handed over is deleted, so that others can take it")
    func cannotHandOver() async throws {
        try await withHeldLock { server async throws in
            try await server.perform("LPUSH", "redlock.fence:k", "no counter")
            try await enqueue(a, on: server, hint: 1_700_000_000_000_000)
            #expect(try await release(Self.holder, on: server) == "1")
            #expect(try await server.cli("EXISTS", "k") == "0")
        }
    }

    @Test("a forced release removes the holder from the wait queue")
    func takenAway() async throws {
        try await withHeldLock { server async throws in
            #expect(try await server.cli("EVAL", LockScripts.extend.withEntryLifetime(), "1", "k", a.token, "30000") == "0")
            #expect(try await queue(server) == [a.token])
            #expect(try await server.cli("EVAL", LockScripts.forceReleaseSource, "1", "k", Self.holder, a.token, "60000") == "1")
            #expect(try await queue(server).isEmpty)
        }
    }

    @Test("a waiter that has not renewed its entry is skipped")
    func gone() async throws {
        try await withHeldLock { server async throws in
            try await enqueue(a, on: server, lifetime: -1)
            #expect(try await release(Self.holder, on: server) == "1")
            #expect(try await server.cli("EXISTS", "k") == "0")
        }
    }

    @Test("a waiter that has disconnected is skipped, even if a monitor subscribes to all channels")
    func monitored() async throws {
        try await withHeldLock { server async throws in
            let monitor = Task { try? await Program("redis-cli").run(["-s", server.unixSocketPath, "PSUBSCRIBE", "*"], seconds: 60) }
            try await eventually("a pattern subscriber") { try await server.cli("PUBSUB", "NUMPAT") == "1" }
            try await enqueue(a, on: server, listens: true)
            try await enqueue(b, on: server)
            _ = try await release(Self.holder, on: server)
            #expect(try await server.cli("GET", "k") == b.token)
            try await server.perform("CLIENT", "KILL", "TYPE", "pubsub")
            _ = await monitor.value
        }
    }

    /// Records the latest handover message of a subscription.
    private final class Listener: HandoverSubscriberDelegate, Sendable {
        private let latest = Mutex<Handover?>(nil)
        var handover: Handover? { latest.withLock(\.self) }

        func node(_ id: NodeID, handed handovers: [Handover], runID: String?) { latest.withLock { $0 = handovers.last } }
        func subscription(to id: NodeID, changed fault: NodeFault?) {}
    }

    @Test("a handover message proves that it counts, unless the server was a replica since the handshake")
    func proof() async throws {
        try await withServerAndNode { server, node async throws in
            let listener = Listener()
            let subscription = try await node.onLoop { NIOLoopBound($0.makeSubscriber(to: 7, delegate: listener), eventLoop: $0.eventLoop) }
            let link = try await node.onLoop { _ in subscription.value.link }
            link.start()
            defer { withExtendedLifetime((listener, subscription)) { link.close() } }
            try await eventually("a subscriber") { try await server.cli("PUBSUB", "CHANNELS").contains("redlock.inbox:") }

            func handOver() async throws -> Handover {
                let token = LockToken.random().wireForm
                let member = LockToken(high: 7, low: 9).wireForm
                try await server.perform("SET", "k", Self.holder, "PX", "30000")
                try await server.perform(
                    "EVAL", LockScripts.enqueue.withEntryLifetime(), "1", "k", token, "30000", member, "1", "", "5", "0", "1", "1")
                _ = try await release(Self.holder, on: server)
                try await eventually("a message") { listener.handover?.token.wireForm == token }
                return try #require(listener.handover)
            }
            // The TIME that follows this request gives the client a reading of the server's clock.
            #expect(try await node.ask(.acquire("other", .random())) == .granted())
            // A message that is delayed on a busy machine does not count by itself, so this retries.
            try await eventually("a message that counts") {
                let proof = try await handOver().proof
                return try await node.onLoop { $0.confirms(proof, for: 0) }
            }

            try await withRedisServer { other async throws in
                try await server.perform("REPLICAOF", "127.0.0.1", "\(other.port)")
                try await eventually("lost keys") { try await server.cli("EXISTS", "k") == "0" }
                try await server.perform("REPLICAOF", "NO", "ONE")
            }
            let later = try #require(try await handOver().proof)
            #expect(try await node.onLoop { !$0.confirms(later, for: 0) })
        }
    }
}
