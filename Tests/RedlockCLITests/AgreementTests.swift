import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Sets the verdicts of `status` and `doctor` beside the result of `redlock run` with the same settings.
    @Suite("status, doctor and run agree", .takesTurns, .timeLimit(.minutes(3)))
    struct AgreementTests {
        struct Situation: Sendable, CustomTestStringConvertible {
            let testDescription: String
            /// What `status` must say of a server that grants no locks; nil if it grants them.
            let reason: String?
            /// The command that puts a voting server into this situation, if any.
            var command = ""
            var config: [String] = []
            var path = ""
            var variables: [String: String] = [:]
            var change: @Sendable (RedisServer) async throws -> Void = { _ in }
        }

        private static let withoutCounters = "ACL SETUSER default resetkeys ~app:* ~redlock.admitted"
        private static let unfenced = ["REDLOCK_FENCING": "false"]
        private static let hasty = ["REDLOCK_TIMEOUT": "500ms"]

        private static let situations = [
            Situation(testDescription: "healthy", reason: nil),
            Situation(testDescription: "full", reason: "out of memory", command: "CONFIG SET maxmemory 1"),
            Situation(testDescription: "without replicas", reason: "NOREPLICAS", command: "CONFIG SET min-replicas-to-write 1"),
            Situation(testDescription: "without scripts", reason: "NOPERM", command: "ACL SETUSER default -evalsha"),
            Situation(testDescription: "without INFO", reason: "NOPERM", command: "ACL SETUSER default -info"),
            Situation(testDescription: "without counters", reason: "NOPERM", command: withoutCounters),
            Situation(testDescription: "without fencing", reason: nil, command: withoutCounters, variables: unfenced),
            Situation(testDescription: "without TIME", reason: "'time'", command: "ACL SETUSER default -time"),
            Situation(testDescription: "without TIME or fencing", reason: nil, command: "ACL SETUSER default -time", variables: unfenced),
            Situation(testDescription: "without CLIENT", reason: nil, command: "ACL SETUSER default -client"),
            Situation(testDescription: "password", reason: "requires a password", command: "CONFIG SET requirepass secret"),
            Situation(testDescription: "wrong database", reason: "has no database 20", path: "/20"),
            Situation(testDescription: "flushed", reason: "paused", command: "FLUSHALL"),
            Situation(testDescription: "paused writes", reason: "did not respond", command: "CLIENT PAUSE 600000 WRITE", variables: hasty),
            Situation(testDescription: "Cluster", reason: "Cluster", config: ["cluster-enabled yes"]),
            Situation(
                testDescription: "replica", reason: "replica", change: { try await $0.perform("REPLICAOF", "127.0.0.1", "\($0.port)") }),
            Situation(testDescription: "restarted", reason: "paused", change: { try await $0.wipe() }),
            Situation(testDescription: "frozen", reason: "unreachable", variables: hasty, change: { $0.pause() }),
            Situation(testDescription: "dead", reason: "refused", change: { await $0.kill() }),
        ]

        private func expectAgreement(of program: Program, reason: String?) async throws {
            let status = try await program("status")
            let doctor = try await program("doctor")
            let run = try await program("run", "x", "--try", "--wait-for-nodes", reason == nil ? "60s" : "0s", "--", "true")
            #expect((run.status == 0) == (reason == nil), "\(run)")
            #expect(status.status == (run.status == 0 ? 0 : 69) && status.text.contains(reason ?? "locks can be acquired"), "\(status)")
            #expect(doctor.status == (run.status == 0 ? 0 : 2), "\(doctor)")
        }

        @Test(arguments: situations)
        func `on each kind of broken server`(situation: Situation) async throws {
            try await withRedisServer(.init(extra: situation.config)) { server in
                if situation.config.isEmpty { try await server.admit() }
                if !situation.command.isEmpty { try await server.perform(situation.command.components(separatedBy: " ")) }
                try await situation.change(server)
                let variables = ["REDLOCK_PREFIX": "app:", "REDLOCK_TIMEOUT": "20s"].merging(situation.variables) { $1 }
                try await expectAgreement(of: Program(nodes: [server.url + situation.path], variables: variables), reason: situation.reason)
                if situation.reason == nil { #expect(try await server.cli("KEYS", "*redlock.trial*").isEmpty) }
            }
        }

        @Test(arguments: ["pexpire", "pttl"], ["true", "false"])
        func `for a user that may not renew locks`(command: String, fencing: String) async throws {
            try await withRedisServer { server in
                try await server.perform("ACL", "SETUSER", "default", "-\(command)")
                let variables = ["REDLOCK_TIMEOUT": "20s", "REDLOCK_FENCING": fencing]
                let program = Program(nodes: [server.url + "?throwaway=true"], variables: variables)
                let (status, doctor) = (try await program("status"), try await program("doctor"))
                #expect(try await program("run", "x", "--ttl", "2s", "--", "sleep", "30").status == 70)
                #expect(status.status == 69 && status.text.contains("'\(command)'"), "\(status)")
                #expect(doctor.status == 2 && doctor.text.contains("lacks +\(command)"), "\(doctor)")
                for result in [status, doctor] { #expect(result.text.contains("this user may not renew locks"), "\(result)") }
            }
        }

        @Test func `for a user that may not release locks`() async throws {
            try await withRedisServer { server in
                try await server.perform("ACL", "SETUSER", "default", "-del")
                let program = Program(nodes: [server.url + "?throwaway=true"], variables: ["REDLOCK_TIMEOUT": "20s"])
                // The run repeats its release for twice the timeout.
                let run = try await program("run", "x", "--timeout", "2s", "--wait-for-nodes", "60s", "--", "true")
                #expect(run.status == 0 && run.errors.contains("left to expire"), "\(run)")
                let (status, doctor) = (try await program("status"), try await program("doctor"))
                #expect(status.status == 0 && status.text.contains("may not release") && status.text.contains("'del'"), "\(status)")
                #expect(
                    doctor.status == 0 && doctor.text.contains("lacks +del") && doctor.text.contains("cannot be released"), "\(doctor)"
                )
            }
        }

        @Test(.enabled(if: Preload.isPossible, "needs Linux and a C compiler"))
        func `on a server whose disk is too slow for a vote`() async throws {
            try await Preload.with("slow-disk") { library in
                let options = RedisServer.Options(extra: ["appendonly yes", "appendfsync always"], variables: ["LD_PRELOAD": library])
                try await withRedisServer(options) { server in
                    let variables = ["REDLOCK_TIMEOUT": "20s", "REDLOCK_ATTEMPT_TIMEOUT": "200ms"]
                    try await expectAgreement(
                        of: Program(nodes: [server.url + "?throwaway=true"], variables: variables), reason: "too slow")
                }
            }
        }
    }
}
