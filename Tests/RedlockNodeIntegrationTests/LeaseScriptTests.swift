import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// The votes that a client gets from the scripts on a real server. `ScriptStoryTests` has their rules.
@Suite("Raise, extend, release", .takesTurns, .timeLimit(.minutes(2)))
struct LeaseScriptTests {
    private static let forms = [CommandBatch.ScriptForm.digest, .source]

    @Test("each answer is understood, and the counter stays for ten minutes", arguments: forms)
    func answers(form: CommandBatch.ScriptForm) async throws {
        try await withServerAndNode { server, node async throws in
            func ask(_ request: TestNode.Request) async throws -> Vote? {
                var request = request
                request.form = form
                return try await node.ask(request)
            }
            let token = LockToken.random()
            let fence = 1_763_700_000_123_456 as UInt64
            #expect(try await ask(.extend("k", token, ttl: .seconds(30))) == .restored)
            #expect(try await ask(.extend("k", token, ttl: .seconds(90))) == .granted())
            #expect(try await ask(.extend("k", .random(), ttl: .seconds(90))) == .refused)
            #expect(try await ask(.raise("k", token, fence: fence)) == .granted())
            #expect(try await ask(.raise("k", .random(), fence: fence + 1)) == .refused)
            #expect(try await server.cli("GET", "redlock.fence:k") == "\(fence)")
            #expect(try await server.milliseconds("PTTL", "redlock.fence:k") > 500_000)
            let left = try await server.milliseconds("PTTL", "k")
            #expect(left > 30_000 && left <= 90_000)
            #expect(try await ask(.release("k", .random())) == .refused)
            #expect(try await ask(.release("k", token)) == .granted())
            #expect(try await ask(.release("k", token)) == .refused)
            #expect(try await server.cli("GET", "k") != token.wireForm)
        }
    }

    @Test("without the ACL permission for GET, an extension and a release are failures, not refusals", arguments: forms)
    func withoutPermission(form: CommandBatch.ScriptForm) async throws {
        try await withRedisServer { server async throws in
            try await server.perform("ACL", "SETUSER", "locker", "on", ">secret", "~*", "+@all", "-get")
            try await withNode("redis://locker:secret@127.0.0.1:\(server.port)") { node async throws in
                try await node.waitUntilUp()
                let token = LockToken.random()
                try await server.perform("SET", "k", token.wireForm, "PX", "30000")
                var extend = TestNode.Request.extend("k", token, ttl: .seconds(90))
                var release = TestNode.Request.release("k", token)
                var acquire = TestNode.Request.fencedAcquire("k", .random())
                extend.form = form
                release.form = form
                acquire.form = form
                #expect(try await node.ask(acquire) == .failed)
                #expect(try await node.ask(extend) == .failed)
                #expect(try await node.fault?.kind == .denied)
                #expect(try await node.fault?.detail.contains("locks need") == true)
                #expect(try await node.ask(release) == .failed)
                #expect(try await server.cli("GET", "k") == token.wireForm)
            }
        }
    }
}
