import Foundation
import RedisServers
import RedlockCore
import RedlockNode
import RedlockNodeModel
import TestSupport
import Testing

/// What the scripts do on a real server that refuses some of their commands.
///
/// Needs Redis 7 or Valkey, because Redis 6.2.6 lets scripts write in spite of `min-replicas-to-write`.
@Suite(.takesTurns, .timeLimit(.minutes(3))) struct RefusalContractTests {
    private static let mine = LockToken(high: 7, low: 1)
    private static let other = LockToken(high: 7, low: 2)
    private static let member = LockToken(high: 1, low: 1)
    private static let ttl: Int64 = 600_000

    private static func enqueue(_ key: LockKey, isShared: Bool = false) -> NodeCommand {
        .enqueue(key, QueuedRequest(member: member, since: 1, listens: false, token: mine, ttl: ttl, isShared: isShared), insteadOf: nil)
    }

    /// The commands that lead to each state of a lock.
    private static func states(of key: LockKey) -> [[NodeCommand]] {
        let taken = NodeCommand.setIfAbsent(key, token: other, ttl: ttl)
        let shared = NodeCommand.acquireShared(key, token: other, ttl: ttl)
        let rival = QueuedRequest(member: other, since: 1, listens: false, token: other, ttl: ttl)
        let held = NodeCommand.setIfAbsent(key, token: mine, ttl: ttl)
        let awaited = NodeCommand.enqueue(key, rival, insteadOf: nil)
        return [
            [], [held], [held, awaited], [taken], [taken, enqueue(key)], [taken, enqueue(key, isShared: true)], [shared],
            [shared, enqueue(key)], [shared, awaited], [.acquireShared(key, token: mine, ttl: ttl)], [.set(.lock(key), .list, ttl: nil)],
            [.set(.broken(key, .token(mine)), .text("1"), ttl: ttl)],
        ]
    }

    private static func requests(for key: LockKey) -> [NodeCommand] {
        [
            .setIfAbsent(key, token: mine, ttl: ttl), .acquire(key, token: mine, ttl: ttl, hint: 1, clamp: 1, fenceTTL: ttl),
            .raise(key, token: mine, fence: 5, fenceTTL: ttl), .extend(key, token: mine, ttl: ttl * 2),
            .extend(key, token: mine, ttl: ttl / 2, keeping: ExtendedCounter(fence: 5, ttl: ttl)),
            .release(key, token: mine, member: member), .release(key, token: mine, member: nil, rest: ttl, cooldown: "cooldown"),
            enqueue(key), enqueue(key, isShared: true), .acquireShared(key, token: mine, ttl: ttl),
            .extendShared(key, token: mine, ttl: ttl), .releaseShared(key, token: mine, member: member),
        ]
    }

    private func run(_ command: NodeCommand, on node: TestNode) async throws -> RESPValue {
        try await node.client.link.command(command.arguments { $0.withEntryLifetime() }, timeout: .seconds(30))
    }

    private func begin(_ refusal: WriteRefusal, on server: RedisServer) async throws {
        switch refusal {
        case .tooFewReplicas: try await server.perform("CONFIG", "SET", "min-replicas-to-write", "1")
        case .outOfMemory: try await server.perform("CONFIG", "SET", "maxmemory", "1")
        case .cannotSave:
            // A snapshot cannot take the place of a directory.
            try FileManager.default.createDirectory(atPath: server.directoryPath + "/data/dump.rdb", withIntermediateDirectories: false)
            try await server.perform("CONFIG", "SET", "save", "3600 1")
            try await server.perform("BGSAVE")
            try await eventually("a failed snapshot") { try await server.cli("INFO", "persistence").contains("rdb_last_bgsave_status:err") }
        }
    }

    @Test(arguments: WriteRefusal.allCases)
    func `each request in each state fails exactly if the model says so, and then changes nothing`(refusal: WriteRefusal) async throws {
        try await withServerAndNode { server, real in
            let now = Instant(nanoseconds: 1_800_000_000_000_000_000)
            var cases: [(key: LockKey, model: SimulatedNode, request: NodeCommand)] = []
            for state in Self.states(of: LockKey("")).indices {
                for request in Self.requests(for: LockKey("")).indices {
                    let key = LockKey("state \(state), request \(request)")
                    var model = SimulatedNode(startedAt: now)
                    for command in Self.states(of: key)[state] {
                        _ = model.apply(command, at: now)
                        _ = try await run(command, on: real)
                    }
                    cases.append((key, model, Self.requests(for: key)[request]))
                }
            }
            try await begin(refusal, on: server)
            for (key, var model, request) in cases {
                let reply = try await run(request, on: real).printed
                switch refusal.effect(on: request, of: model, at: now) {
                case .fails: #expect(reply.contains(refusal.rawValue.prefix { $0 != " " }), "\(key.name)")
                case .swallowed(let expected): #expect(reply == expected.text, "\(key.name)")
                case .unaffected:
                    let expected = model.apply(request, at: now)
                    #expect(reply == expected.text, "\(key.name)")
                }
                let holder = model.apply(.get(.lock(key)), at: now)
                if holder != .wrongType { #expect(try await run(.get(.lock(key)), on: real).printed == holder.text, "\(key.name)") }
            }
        }
    }

    @Test(arguments: ["-zrem", "-hdel", "-zrem -hdel", "-hget", "-exists", "-@write", "resetkeys ~k"], [false, true])
    func `a waiter whose release is confirmed gets no handover, whatever its user may not do`(rules: String, isShared: Bool) async throws {
        try await withServerAndNode { server, real in
            let key = LockKey("k")
            _ = try await run(.setIfAbsent(key, token: Self.other, ttl: Self.ttl), on: real)
            _ = try await run(Self.enqueue(key, isShared: isShared), on: real)
            try await server.perform(["ACL", "SETUSER", "default"] + rules.split(separator: " ").map(String.init))
            let release: NodeCommand =
                isShared ? .releaseShared(key, token: Self.mine, member: Self.member) : .release(key, token: Self.mine, member: Self.member)
            let isConfirmed = try await run(release, on: real) == .integer(0)
            try await server.perform("ACL", "SETUSER", "default", "allkeys", "+@all")
            _ = try await run(.release(key, token: Self.other, member: nil), on: real)
            #expect(try await server.cli("EXISTS", "k") == (isConfirmed ? "0" : "1"))
        }
    }

    @Test(arguments: ["-@sortedset -@hash", "-exists", "resetkeys ~k"])
    func `a holder that has waited releases its lock without the permissions for the queue`(rules: String) async throws {
        try await withServerAndNode { server, real in
            let key = LockKey("k")
            _ = try await run(.setIfAbsent(key, token: Self.other, ttl: Self.ttl), on: real)
            _ = try await run(Self.enqueue(key), on: real)
            try await server.perform(["ACL", "SETUSER", "default"] + rules.split(separator: " ").map(String.init))
            #expect(try await run(.release(key, token: Self.other, member: Self.other), on: real) == .integer(1))
            #expect(try await run(.get(.lock(key)), on: real) == .null)
        }
    }
}
