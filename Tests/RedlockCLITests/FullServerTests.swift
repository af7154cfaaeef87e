import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// What `redlock doctor` says of a server whose memory is full, and the runbook's "A node is out of memory".
    @Suite(.takesTurns, .timeLimit(.minutes(5))) struct FullServerTests {
        private struct Report: Decodable {
            struct Finding: Decodable {
                let check, level, detail: String
                let remedy: String?
            }

            let checks: [Finding]
        }

        private func memoryFinding(_ redlock: Program) async throws -> Report.Finding {
            let output = try await redlock("doctor", "--json", "--timeout", "10s").output
            let report = try JSONDecoder().decode(Report.self, from: Data(output.utf8))
            return try #require(report.checks.first { $0.check == "memory" })
        }

        /// Stores keys that are named `prefix` and a number, with values of this length.
        private func store(_ count: Int, _ prefix: String, bytes: Int = 16, on server: RedisServer) async throws {
            let script = "for i = 1, ARGV[1] do redis.call('SET', KEYS[1] .. i, string.rep('1', ARGV[2]), 'PX', 600000) end"
            try await server.perform(["EVAL", script, "1", prefix, "\(count)", "\(bytes)"], seconds: 60)
        }

        /// Sets `maxmemory` so that `percent` of it is in use.
        private func limit(_ server: RedisServer, usedTo percent: Int) async throws {
            let used = try #require(try await server.cli("INFO", "memory").firstMatch(of: /used_memory:(\d+)/).flatMap { Int($0.1) })
            try await server.perform("CONFIG", "SET", "maxmemory", "\(used * 100 / percent)")
        }

        @Test func `counters that fill a server are named, and each remedy helps`() async throws {
            try await withVotingFleet(1) { fleet, nodes in
                let server = fleet[0]
                let redlock = Program(nodes: nodes)
                try await server.perform("SET", "stock", "10")
                try await store(50_000, "redlock.fence:orders/", on: server)
                try await limit(server, usedTo: 95)
                let nearlyFull = try await memoryFinding(redlock)
                #expect(nearlyFull.level == "warning" && nearlyFull.detail.contains("mostly by fencing counters"))

                try await limit(server, usedTo: 120)
                let full = try await memoryFinding(redlock)
                let remedy = try #require(full.remedy)
                #expect(full.level == "error" && full.detail.contains("mostly by fencing counters"))
                #expect(remedy.contains("wait up to 10 min") && remedy.contains("turn fencing off"))
                #expect(!remedy.contains(/(?i)delete|DEL\b|evict|other data/))

                let command = try #require(remedy.firstMatch(of: /`(CONFIG SET [^`]+)`/)).1
                try await server.perform(command.split(separator: " ").map(String.init))
                #expect(try await memoryFinding(redlock).level == "ok")
                #expect(try await redlock("run", "fenced", "--", "true").status == 0)
                #expect(try await redlock("run", "unfenced", "--no-fencing", "--", "true").status == 0)
                try await eventually("the sweep") { try await server.cli("EXISTS", "redlock.fence:redlock.floor") == "1" }
                #expect(try await server.cli("EXISTS", "redlock.fence:unfenced") == "0")
                #expect(try await server.cli("GET", "stock") == "10")
            }
        }

        @Test func `counters are not blamed for the memory of a few large keys`() async throws {
            try await withVotingFleet(1) { fleet, nodes in
                try await store(20_000, "redlock.fence:orders/", on: fleet[0])
                try await store(10, "picture:", bytes: 1_000_000, on: fleet[0])
                try await limit(fleet[0], usedTo: 120)
                let full = try await memoryFinding(Program(nodes: nodes))
                #expect(full.level == "error" && !full.detail.contains("fencing") && full.remedy?.contains("move other data away") == true)
            }
        }

        @Test func `in a Cluster, the counters are found behind the keys of other slots`() async throws {
            try await withRedisServer(.init(extra: ["cluster-enabled yes"])) { server in
                try await server.perform(["CLUSTER", "ADDSLOTS"] + (0..<16_384).map(String.init))
                try await eventually("the Cluster is up") { try await server.cli("CLUSTER", "INFO").contains("cluster_state:ok") }
                // This tag is in slot 0.
                try await store(3_000, "{06S}", on: server)
                try await store(100_000, "redlock.fence:{redlock}orders/", on: server)
                try await limit(server, usedTo: 120)
                let full = try await memoryFinding(Program(nodes: ["redis+cluster://127.0.0.1:\(server.port)?failover=1s"]))
                #expect(full.detail.contains("mostly by fencing counters"))
            }
        }
    }
}
