import Foundation
import Logging
import RedisServers
import Redlock
import TestSupport
import Testing

extension EndToEnd {
    /// Follows the advice for servers whose `INFO` hides what clients must check, behind a proxy that edits it.
    @Suite("Servers that hide fields of INFO", .takesTurns, .timeLimit(.minutes(3)))
    struct HostedServerTests {
        private static let replicationFields = ["connected_slaves", "slave0", "master_", "second_repl", "repl_", "total_net_repl"]

        /// Runs `body` with a new server, and the URL of a proxy that passes each line of its `INFO` through `edit`.
        private func withEditedServer(
            _ edit: @escaping @Sendable (String) -> String?, _ body: (RedisServer, String) async throws -> Void
        ) async throws {
            try await withRedisServer { server in
                let proxy = try LoopbackServer.editingInfo(of: server.port, edit)
                defer { proxy.stop() }
                try await body(server, "redis://127.0.0.1:\(proxy.port)")
            }
        }

        private static func hiding(_ prefixes: [String]) -> @Sendable (String) -> String? {
            { line in prefixes.contains { line.hasPrefix($0) } ? nil : line }
        }

        /// What a run that gets its lock prints.
        private func errorsOfRun(_ program: Program, _ options: String...) async throws -> String {
            let end = try await program.start(["run", "x", "--wait", "60s"] + options + ["--", "true"]).end
            #expect(end.status == 0, "\(end)")
            return end.errors
        }

        /// The doctor's findings of one check, each as its level and detail.
        private func findings(_ program: Program, _ check: String) async throws -> [String] {
            let report = try await program("doctor", "--json", "--timeout", "10s")
            let checks: [String] = try #require(report["checks.check"])
            let levels: [String] = try #require(report["checks.level"])
            let details: [String] = try #require(report["checks.detail"])
            return checks.indices.filter { checks[$0] == check }.map { "\(levels[$0]): \(details[$0])" }
        }

        @Test(.long) func `hidden replication is named by run, status and doctor, and its advice leads to a silent lock`() async throws {
            try await withEditedServer(Self.hiding(Self.replicationFields)) { _, url in
                let plain = Program(nodes: [url])
                #expect(try await plain("admit", "--yes").status == 0)
                let warning = try await errorsOfRun(plain)
                #expect(warning.ranges(of: "hides its replication").count == 1, "\(warning)")
                #expect(try await errorsOfRun(plain, "--quiet") == "")
                #expect(try await plain("status").output.replacing(/\s+/, with: " ").contains("hides its replication"))
                let role = try await findings(plain, "role")
                #expect(role.count == 1 && role[0].hasPrefix("warning: hides its replication"), "\(role)")

                let failover = try #require(warning.firstMatch(of: /add (\S+) to its URL/)).1
                let following = Program(nodes: ["\(url)\(failover)"])
                #expect(try await following("admit", "--yes").status == 0)
                let failback = try await errorsOfRun(following)
                #expect(failback.contains("failback") && !failback.contains("?failover"), "\(failback)")

                let acceptance = try #require(failback.firstMatch(of: /accept=\S+/)).0
                let accepting = Program(nodes: ["\(url)\(failover)&\(acceptance)"])
                #expect(try await errorsOfRun(accepting) == "")
                #expect(try await !accepting("status").output.contains("warning"))
                let accepted = try await findings(accepting, "role")
                #expect(accepted.count == 1 && accepted[0].hasPrefix("ok: accepted"), "\(accepted)")
            }
        }

        @Test func `the log names each hidden fact once, unless the URL accepts it`() async throws {
            try await withEditedServer(Self.hiding(Self.replicationFields + ["maxmemory", "aof_enabled"])) { server, url in
                let log = RecordedLog(from: .warning)
                var configuration = RedlockConfiguration(nodes: ["\(url)?accept=hidden-eviction"])
                configuration.quarantinesRestartedNodes = false
                let redlock = try Redlock(configuration: configuration, logger: log.logger)
                for _ in 0..<2 {
                    await (try await redlock.acquire("x", ttl: .seconds(30), waiting: .seconds(60), options: .manual)).release()
                    try await server.perform("CLIENT", "KILL", "TYPE", "normal")
                }
                try await eventually("the last warning is logged") { log.count("quarantine is off") > 0 }
                await redlock.shutdown()
                #expect(["hides its replication", "quarantine is off", "maxmemory"].map(log.count) == [1, 1, 0])
            }
        }

        @Test(.long) func `the Unix time as uptime does not void the quarantine, and cron jobs still run`() async throws {
            let edit = { @Sendable (line: String) -> String? in
                line.hasPrefix("uptime_in_seconds:") ? "uptime_in_seconds:\(Int(Date().timeIntervalSince1970))" : line
            }
            try await withEditedServer(edit) { server, url in
                let program = Program(nodes: [url])
                func state(maxTTL: String) async throws -> String? {
                    try await program("status", "--json", "--max-ttl", maxTTL)["nodes.0.state"]
                }
                #expect(try await state(maxTTL: "10m") == "quarantined")
                try await eventually("a later client counts from the first one") { try await state(maxTTL: "2s") == "votes" }

                try await server.restart()
                // The quarantine begins with this run, and is longer than its usual wait for nodes.
                let night = try await program("run", "x", "--try", "--max-ttl", "11s", "--", "true")
                #expect(night.status == 0 && night.errors.contains(/waiting \d+s, because .* uptime is unknown/), "\(night)")
                #expect(night.errors.contains("accept=unknown-uptime"), "\(night)")

                #expect(try await program("admit", "--yes", "--max-ttl", "10m").status == 0)
                #expect(try await server.cli("TTL", "redlock.admitted").contains("-1"))
                let uptime = try await findings(program, "uptime")
                #expect(uptime.count == 1 && uptime[0].hasPrefix("warning: reports an impossible uptime"), "\(uptime)")
            }
        }
    }
}
