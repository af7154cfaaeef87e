import RedisServers
import TestSupport
import Testing

@testable import RedlockChaos

@Suite(.takesTurns, .timeLimit(.minutes(2)))
struct RefusalTests {
    @Test func `a command that is sent for its effect throws at an error reply, but not at a text that looks like one`() async throws {
        try await withRedisServer { server in
            try await server.perform("ECHO", "ERR only a text")
            let error = await #expect(throws: RedisServerError.self) { try await server.perform("CONFIG", "SET", "nothing", "1") }
            #expect(error?.description.hasPrefix("CONFIG SET nothing 1 was refused:\nERR") == true)
        }
    }

    @Test(
        "A server that refuses answers a script's write with that error, keeps its keys, and serves again afterwards",
        arguments: [Refusal.noReplicas, .failedSave, .fullMemory, .busyScript] + Refusal.denials)
    func refuses(refusal: Refusal) async throws {
        try await withRedisServer { server in
            let digest = try await server.cli("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
            // Redis 7.0 has no error code for a command that is denied within a script.
            let errors = [String(refusal.text.prefix { $0 != " " }), "can't run this command", "has no permissions"]
            for round in 1...2 {
                try await refusal.begin(on: server)
                let reply = try await server.cli("EVALSHA", digest, "1", "count")
                #expect(errors.contains { reply.contains($0) }, "\(reply)")
                try await refusal.end(on: server)
                #expect(try await server.cli("EVALSHA", digest, "1", "count") == "\(round)")
            }
        }
    }
}
