import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("What redlock run says while it waits for nodes", .takesTurns, .timeLimit(.minutes(2)))
    struct RunWaitTests {
        @Test(arguments: [[], ["--quiet"]])
        func `it does not wait for a quarantine that outlasts its limit, and says so once`(options: [String]) async throws {
            try await withRedisServer { server in
                let program = Program(nodes: [server.url], variables: ["REDLOCK_MAX_TTL": "20m"])
                let end = try await program.start(["run", "x", "--wait", "10m"] + options + ["--", "true"]).end
                #expect(end.status == 75 && end.errors.ranges(of: "has just started").count == 1, "\(end)")
                #expect(end.errors.contains(/--wait-for-nodes 2\dm covers this pause/), "\(end)")
            }
        }

        @Test func `a cron line waits through a quarantine, and gets no advice for developers`() async throws {
            try await withRedisServer { server in
                let end = try await Program(nodes: [server.url])("run", "x", "--try", "--quiet", "--max-ttl", "15s", "--", "true")
                #expect(end.status == 0 && end.errors.contains("has just started") && !end.errors.contains("throwaway"), "\(end)")
            }
        }

        @Test(.long) func `it announces the 88 s that the first pause takes, and not their bound`() async throws {
            try await withRedisServer { server in
                let end = try await Program(nodes: ["\(server.url)?failover=20s"])("run", "x", "--wait", "5s", "--", "true")
                let seconds = try #require(end.errors.firstMatch(of: /waiting at most 5s of 1m (\d+)s/), "\(end)").1
                #expect(try #require(Int(seconds)) <= 29, "\(end)")
            }
        }
    }
}
