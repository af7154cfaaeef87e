import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("The operator's commands among other keys and clients", .takesTurns, .timeLimit(.minutes(3)))
    struct BusyServerTests {
        private func scanCount(of server: RedisServer) async throws -> Int {
            try await server.cli("INFO", "commandstats").firstMatch(of: /cmdstat_scan:calls=(\d+)/).flatMap { Int($0.1) } ?? 0
        }

        @Test func `a forced release without a question also ends a reader that has just begun`() async throws {
            try await withRedisServer { server in
                @Sendable func waitForBlockedClients(_ count: Int) async throws {
                    try await eventually("\(count) blocked clients", within: .seconds(60)) {
                        try await server.cli("CLIENT", "LIST").ranges(of: "flags=b").count == count
                    }
                }
                try await server.share("x", among: ["stuck"])
                // The pause holds back both writes, so the newcomer arrives between the command's last read and its deletion.
                try await server.perform("CLIENT", "PAUSE", "120000", "WRITE")
                async let newcomer = server.cli("ZADD", "redlock.readers:x", "9000000000000", lockValue("newcomer"))
                try await waitForBlockedClients(1)
                let release = try Program(patientWith: [server.url]).start(["release", "x", "--force", "--yes"])
                try await waitForBlockedClients(2)
                try await server.perform("CLIENT", "UNPAUSE")
                let result = await release.end
                #expect(try await newcomer == "1" && result.status == 0, "\(result)")
                #expect(try await server.cli("EXISTS", "x", "redlock.readers:x") == "0")
            }
        }

        @Test func `of values on equally many nodes, release reports and marks that of the first node`() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(patientWith: fleet.urls)
                for lock in ["a", "b", "c", "d"] {
                    for (index, server) in fleet.servers.enumerated() {
                        try await server.perform("SET", lock, lockValue("client\(index)"), "PX", "600000")
                    }
                    #expect(try await program("release", lock, "--token", "other").text.contains("(client0), which was not changed"))
                    #expect(try await program("release", lock, "--force", "--yes").status == 0)
                    #expect(try await fleet[2].cli("EXISTS", "redlock.broken:\(lock):\(lockValue("client0"))") == "1")
                }
            }
        }

        @Test func `watch scans slowly while a pass cannot fit into an interval`() async throws {
            try await withRedisServer { server in
                let program = Program(patientWith: [server.url])
                let fill = "for i = 1, ARGV[1] do redis.call('SET', 'cache:' .. i, 1) end"
                try await server.perform("EVAL", fill, "0", "110000")
                #expect(try await program("watch", "locks/*", "--json", "--count", "4", "--interval", "500ms").status == 0)
                #expect(try await scanCount(of: server) <= 100 + 3 * 20)

                let log = EventLog()
                defer { log.remove() }
                let watch = try program.start(["-c", "exec '\(Program.path)' watch 'locks/*' --json >\(log.path)"], "/bin/sh")
                defer { watch.signal(SIGKILL) }
                try await eventually("the first sample", within: .seconds(60)) { !log.lines.isEmpty }
                // Too many keys for a slow scan, but not for a fast one.
                try await server.perform("EVAL", "redis.call('FLUSHALL') \(fill)", "0", "22000")
                try await eventually("a complete sample", within: .seconds(120)) { log.lines.joined().contains("\"complete\":true") }
            }
        }

        @Test func `only an asterisk makes release look for other locks`() async throws {
            try await withRedisServer { server in
                let program = Program(patientWith: [server.url])
                try await server.perform("SET", "slot1", lockValue("other"), "PX", "600000")
                for name in ["slot[1]", "slot?"] { #expect(try await program("release", name, "--force", "--yes").status == 0) }
                #expect(try await scanCount(of: server) == 0)
                #expect(try await program("release", "slot*", "--force", "--yes").status == 75)
            }
        }

        @Test func `cached data with the name of a permit or a turnstile is no semaphore`() async throws {
            try await withRedisServer { server in
                let program = Program(patientWith: [server.url])
                try await server.perform("SET", "user#7", #"{"name":"Ada"}"#, "PX", "600000")
                try await server.perform("SET", "user#8", String(repeating: "5e", count: 20), "PX", "600000")
                #expect(try await program("release", "user", "--force", "--yes").status == 0)
                #expect(try await !program("inspect", "user").text.contains("semaphore"))
                try await server.perform("SET", "user#turnstile-2", "data", "PX", "2900")
                #expect(try await !program("list").text.contains("semaphore"))
            }
        }

        @Test func `release says first that a name is free, although another lock looks like its permit`() async throws {
            try await withRedisServer { server in
                try await server.perform("SET", "issue#12", lockValue("editor"), "PX", "600000")
                let result = try await Program(patientWith: [server.url])("release", "issue", "--force", "--yes")
                #expect(result.status == 75 && result.text.contains("not released: the lock issue is free"), "\(result)")
                #expect(result.text.contains("only if it is a semaphore, release"), "\(result)")
            }
        }

        @Test func `inspect of a semaphore shows the nodes that are down`() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(patientWith: fleet.urls)
                for server in fleet.servers { try await server.perform("SET", "pool#0", lockValue("worker"), "PX", "600000") }
                await fleet[2].kill()
                let oneDown = try await program("inspect", "pool")
                #expect(oneDown.status == 0 && oneDown.text.contains("\(fleet[2].port): unreachable"), "\(oneDown)")
                await fleet[1].kill()
                let outage = try await program("inspect", "pool")
                #expect(outage.status == 69 && outage.text.hasPrefix("pool unknown: only 1 of 3 nodes could be read"), "\(outage)")
                #expect(outage.text.ranges(of: "unreachable").count == 2 && outage.text.contains("worker"), "\(outage)")
                let detail: String? = try await program("inspect", "pool", "--json")["locks.0.detail"]
                #expect(detail?.hasPrefix("unknown") == true)
            }
        }
    }
}
