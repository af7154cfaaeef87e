import RedisServers
import RedlockCore
import RedlockNode
import RedlockNodeModel
import TestSupport
import Testing

/// Compares the model of `LockScripts.replace`, and of its form without a script, with a real redis-server.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct ReplacementContractTests {
    private func expectOnlyTheExpectedValueIsReplaced(usesScripts: Bool) async throws {
        let steps: [(old: String?, new: String, stored: String)] = [
            ("x", "a", ""), (nil, "b 1", "b 1"), (nil, "c", "b 1"), ("b", "d", "b 1"), ("b 1", "e", "e"), ("b 1", "f", "e"),
        ]
        try await withRedisServer { server in
            var model = NodeServer(SimulatedNode(startedAt: Instant(nanoseconds: 0)), number: 0)
            let now = Instant(nanoseconds: 1)
            let key = Array("k".utf8)
            for step in steps {
                let old = step.old.map { Array($0.utf8) }
                for command in LockScripts.commands(replacing: old, with: Array(step.new.utf8), in: key, usesScripts: usesScripts) {
                    try await server.perform(command.map { String(decoding: $0, as: UTF8.self) })
                    _ = model.reply(to: command, at: now)
                }
                #expect(try await server.cli("GET", "k") == step.stored)
                let expected = step.stored.isEmpty ? "$-1\r\n" : "$\(step.stored.utf8.count)\r\n\(step.stored)\r\n"
                #expect(model.reply(to: [Array("GET".utf8), key], at: now) == Array(expected.utf8))
            }
            #expect(try await server.cli("PTTL", "k") == "-1")
        }
    }

    @Test func `the script replaces only the expected value`() async throws {
        try await expectOnlyTheExpectedValueIsReplaced(usesScripts: true)
    }

    @Test(.enabled("needs Valkey 8.1 or Redis 8.4; Fixtures/servers/run runs it") { try await RedisServer.supportsConditionalSet() })
    func `a conditional SET replaces only the expected value`() async throws {
        try await expectOnlyTheExpectedValueIsReplaced(usesScripts: false)
    }

    @Test func `the script writes to a server whose memory is full`() async throws {
        try await withRedisServer { server in
            try await server.perform("CONFIG", "SET", "maxmemory", "1")
            for command in LockScripts.commands(replacing: nil, with: Array("a".utf8), in: Array("k".utf8), usesScripts: true) {
                try await server.perform(command.map { String(decoding: $0, as: UTF8.self) })
            }
            #expect(try await server.cli("GET", "k") == "a")
        }
    }
}
