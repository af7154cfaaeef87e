import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("A command whose URL differs from a holder's", .takesTurns, .timeLimit(.minutes(3)))
    struct ForgottenURLPartTests {
        /// Runs `body` beside a holder whose URL ends in `part`, with a command that lacks it and reaches the server by another address.
        private func besideHolder(with part: String, _ body: (Program) async throws -> Void) async throws {
            try await withRedisServer { server in
                let variables = ["REDLOCK_TIMEOUT": "10s"]
                let service = Program(nodes: [server.url + part], variables: variables)
                let cron = Program(nodes: ["redis+unix://\(server.unixSocketPath)"], variables: variables)
                for program in [service, cron] { _ = try await program("admit", "--yes") }
                let holder = try await Holder(service, script: Holder.started("exec sleep 600"))
                defer { holder.remove() }
                try await body(cron)
                holder.process.signal(SIGTERM)
                _ = await holder.process.end
            }
        }

        @Test("names another database, except with --quiet")
        func database() async throws {
            try await besideHolder(with: "/1") { cron in
                let run = try await cron("run", "x", "--", "true")
                #expect(run.status == 0 && run.errors.contains("it uses database /1, not /0"), "\(run)")
                #expect(try await cron("run", "x", "--quiet", "--", "true").errors == "")
                for command in ["doctor", "status"] { #expect(try await cron(command, "--json").output.contains("it uses database")) }
            }
        }

        @Test("names a forgotten failover, despite --quiet")
        func failover() async throws {
            try await besideHolder(with: "?failover=1s") { cron in
                let run = try await cron("run", "y", "--quiet", "--", "true")
                #expect(run.status == 0 && run.errors.contains("it has ?failover=1s, not a standalone URL"), "\(run)")
                #expect(try await cron("doctor", "--json").output.contains("it has a standalone URL, not ?failover=1s"))
            }
        }
    }
}
