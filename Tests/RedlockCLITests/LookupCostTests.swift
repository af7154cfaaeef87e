import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("The commands that inspect and release send", .takesTurns, .timeLimit(.minutes(5)))
    struct LookupCostTests {
        /// How often the server has run each command.
        private func calls(on server: RedisServer) async throws -> [Substring: Int] {
            let lines = try await server.cli("INFO", "commandstats").matches(of: /cmdstat_([^:]+):calls=(\d+)/)
            return Dictionary(uniqueKeysWithValues: lines.map { ($0.1, Int($0.2) ?? 0) })
        }

        @Test(arguments: [["inspect", "pool"], ["inspect", "pool", "--permits=3"], ["release", "pool", "--force", "--yes"]])
        func `a small semaphore needs few commands`(arguments: [String]) async throws {
            try await withRedisServer { server in
                try await server.perform("SET", "pool#2", lockValue("worker"), "PX", "600000")
                let result = try await Program(trusting: [server.url]).start(arguments).end
                #expect("\(result)".contains("permit"), "\(result)")
                #expect(try await calls(on: server).values.reduce(0, +) < 150)
            }
        }

        @Test(arguments: [3, 4, 511, 512, 1_023])
        func `a permit is found in any slot, also by a user who can't read queues`(slot: Int) async throws {
            try await withRedisServer { server in
                try await server.perform("ACL", "SETUSER", "viewer", "on", ">secret", "+@all", "~pool*", "~redlock.admitted*")
                for slot in [0, slot] { try await server.perform("SET", "pool#\(slot)", lockValue("worker"), "PX", "600000") }
                let program = Program(trusting: [server.url.replacing("://", with: "://viewer:secret@")])
                #expect(try await program("inspect", "pool", "--json")["locks.0.permits_taken"] == 2)
            }
        }

        @Test func `a turnstile is found far above the permits that are held`() async throws {
            try await withRedisServer { server in
                try await server.perform("SET", "pool#0", lockValue("worker"), "PX", "600000")
                let program = Program(trusting: [server.url])
                // A turnstile counts only while its ttl is short.
                try await eventually("the limit shows", within: .seconds(60)) {
                    try await server.perform("SET", "pool#turnstile-1024", lockValue("waiter"), "PX", "2000")
                    return try await program("inspect", "pool").output.contains("its limit is 1024")
                }
            }
        }

        @Test func `only a shortened name causes a scan`() async throws {
            try await withRedisServer { server throws in
                let program = Program(trusting: [server.url])
                for name in ["0x71c7", "0x6162", "$orders", "'a b'", #"C:\temp"#] {
                    #expect(try await program("inspect", name).status == 0)
                    #expect(try await program("release", name, "--force", "--yes").status == 0)
                }
                #expect(try await calls(on: server)["scan"] == nil)
                #expect(try await program("inspect", "a…c").status == 0)
                #expect(try await calls(on: server)["scan"] == 1)
            }
        }
    }
}
