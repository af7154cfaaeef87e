import RedisServers
import RedlockCore
import RedlockNode
import RedlockNodeModel
import TestSupport
import Testing

/// The rules of the floor on one node (C29, C30). A real server and the model must both pass.
///
/// A server whose clock is behind looks the same as a floor that is ahead.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct SweepScriptTests {
    private static let k = LockKey("k")
    private static let other = LockKey("other")
    private static let floor = NodeKey.fence(.floor(of: ""))
    private static let a = LockToken(high: 7, low: 1)
    private static let b = LockToken(high: 7, low: 2)
    private static let lifetime: Int64 = 600_000

    /// A node, and the time on its clock when the test began.
    private struct Node {
        let now: Int64
        let execute: (NodeCommand) async throws -> String

        func token(after seconds: Int64) -> Int64 { now + seconds * 1_000_000 }

        @discardableResult func callAsFunction(_ command: NodeCommand) async throws -> Int64? { try await Int64(execute(command)) }

        func store(_ key: NodeKey, after seconds: Int64) async throws {
            try await self(.set(key, .counter(UInt64(token(after: seconds))), ttl: lifetime))
        }

        @discardableResult func sweep(_ locks: LockKey...) async throws -> Int64? {
            try await self(.sweep(CounterSweep(locks, hint: now, lead: 60_000_000, fenceTTL: lifetime)))
        }

        func acquire(_ key: LockKey, clientAheadBy seconds: Int64 = 0) async throws -> Int64 {
            try await self(.acquire(key, token: a, ttl: 60_000, hint: token(after: seconds), clamp: 1_000_000, fenceTTL: lifetime)) ?? 0
        }

        func enqueue(_ waiter: LockToken) async throws -> Int64? {
            let request = QueuedRequest(
                member: waiter, since: 1, listens: false, token: waiter, ttl: 60_000, hint: now, clamp: 1_000_000, fenceTTL: lifetime)
            return try await self(.enqueue(k, request, insteadOf: nil))
        }
    }

    private func onServerAndModel(_ body: (Node) async throws -> Void) async throws {
        try await withServerAndNode { server, real in
            let seconds = try #require(try await Int64(server.cli("TIME").prefix(while: \.isNumber)))
            let now = Instant(nanoseconds: seconds * 1_000_000_000)
            try await body(
                Node(now: seconds * 1_000_000) {
                    try await real.client.link.command($0.arguments { $0.withEntryLifetime() }, timeout: .seconds(10)).printed
                })
            var model = SimulatedNode(startedAt: now)
            try await body(Node(now: seconds * 1_000_000) { model.apply($0, at: now).text })
        }
    }

    @Test func `a sweep raises the floor to the highest counter that it deletes, and never lowers it`() async throws {
        try await onServerAndModel { node async throws in
            try await node.store(.fence(Self.k), after: -5)
            try await node.store(.fence(Self.other), after: -9)
            #expect(try await node.sweep(Self.k, Self.other, LockKey("unused")) == 2)
            #expect(try await [node(.get(.fence(Self.k))), node(.get(.fence(Self.other)))] == [nil, nil])
            try await node.store(.fence(Self.other), after: -7)
            #expect(try await node.sweep(Self.other) == 1)
            #expect(try await node(.get(Self.floor)) == node.token(after: -5))
            #expect(try await node(.pttl(Self.floor)) ?? 0 > Self.lifetime - 100_000)
        }
    }

    @Test func `a held lock keeps its counter, and a cooldown keeps it to its end`() async throws {
        try await onServerAndModel { node async throws in
            for key in [Self.k, Self.other] {
                try await node(.setIfAbsent(key, token: Self.a, ttl: 300_000))
                try await node.store(.fence(key), after: -5)
            }
            try await node(.release(Self.other, token: Self.a, member: nil, rest: 200_000, cooldown: "redlock.cooldown 1 2"))
            #expect(try await node.sweep(Self.k, Self.other) == 1)
            #expect(try await node(.pttl(.fence(Self.k))) ?? 0 > 300_000)
            #expect(try await (100_000...200_000).contains(node(.pttl(.fence(Self.other))) ?? 0))
        }
    }

    @Test func `a counter stays until the clock has passed it, for clients that don't read the floor`() async throws {
        try await onServerAndModel { node async throws in
            try await node.store(.fence(Self.k), after: 59)
            #expect(try await node.sweep(Self.k) == 1)
            #expect(try await (1...61_001).contains(node(.pttl(.fence(Self.k))) ?? 0))
            #expect(try await node(.get(Self.floor)) == node.token(after: 59))
        }
    }

    @Test func `a counter that is far ahead doesn't move the tokens of other locks`() async throws {
        try await onServerAndModel { node async throws in
            try await node.store(.fence(Self.k), after: 400)
            #expect(try await node.sweep(Self.k) == 0)
            #expect(try await node.acquire(Self.other) < node.token(after: 200))
            #expect(try await node.acquire(Self.k) == node.token(after: 400) + 1)
        }
    }

    @Test func `a node whose clock is far ahead of the client's keeps its counters`() async throws {
        try await onServerAndModel { node async throws in
            try await node.store(.fence(Self.k), after: -5)
            let sweep = CounterSweep([Self.k], hint: node.token(after: -3_600), lead: 60_000_000, fenceTTL: Self.lifetime)
            #expect(try await node(.sweep(sweep)) == 0)
        }
    }

    @Test func `every grant exceeds the floor, even if the lock has a lower counter`() async throws {
        try await onServerAndModel { node async throws in
            let expected = node.token(after: 300) + 1
            try await node.store(Self.floor, after: 300)
            try await node.store(.fence(Self.other), after: -5)
            #expect(try await node.acquire(Self.other) == expected)
            #expect(try await node.enqueue(Self.a) == expected)
            try await node(.delete(.fence(Self.k)))
            #expect(try await node.enqueue(Self.b) ?? 0 < 0)
            try await node(.release(Self.k, token: Self.a, member: nil))
            #expect(try await node(.get(.fence(Self.k))) == expected, "the handover")
        }
    }

    @Test func `a floor far ahead of the node counts only if the client's clock bears it out, and is otherwise replaced`() async throws {
        try await onServerAndModel { node async throws in
            try await node.store(Self.floor, after: 3_600)
            #expect(try await node.acquire(Self.other, clientAheadBy: 3_600) == node.token(after: 3_600) + 1)
            #expect(try await node.acquire(Self.k) < node.token(after: 200))
            try await node.store(.fence(LockKey("old")), after: -5)
            try await node.sweep(LockKey("old"))
            #expect(try await node(.get(Self.floor)) == node.token(after: -5))
        }
    }

    @Test func `a server whose memory is full is swept`() async throws {
        try await withServerAndNode { server, real in
            try await server.perform("SET", Self.k.fenceName, "5")
            try await server.perform("CONFIG", "SET", "maxmemory", "1")
            let sweep = NodeCommand.sweep(CounterSweep([Self.k], hint: 0, lead: 0, fenceTTL: Self.lifetime))
            #expect(try await real.client.link.command(sweep.arguments(), timeout: .seconds(10)).printed == "1")
            #expect(try await server.cli("KEYS", "redlock.fence:*") == LockKey.floor(of: "").fenceName)
        }
    }
}
