import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("What doctor says is true, and its advice works", .takesTurns, .timeLimit(.minutes(3)))
    struct DoctorTruthTests {
        private func program(_ url: String, prefix: String? = nil) -> Program {
            var program = Program(patientWith: [url])
            program.variables["REDLOCK_PREFIX"] = prefix
            return program
        }

        private func details(of check: String, by program: Program) async throws -> String {
            let checks: [[String: Any]] = try #require(try await program("doctor", "--json")["checks"])
            return checks.filter { $0["check"] as? String == check }.compactMap { $0["detail"] as? String }.joined(separator: "\n")
        }

        private static func hasSelectors() async throws -> Bool {
            try await withRedisServer { try await $0.cli("ACL", "SETUSER", "app", "(+get)") == "OK" }
        }

        private func followAdvice(for rules: String, prefix: String?) async throws {
            try await withRedisServer { server in
                try await server.perform(["ACL", "SETUSER", "app", "on", ">secret"] + rules.components(separatedBy: " "))
                let user = ACLUser(line: "", program: program(server.url.replacing("://", with: "://app:secret@"), prefix: prefix))
                var rounds = 0
                while case let commands = try await user.advice(), !commands.isEmpty {
                    rounds += 1
                    try #require(rounds <= 3, "\(commands)")
                    // The second command is that for the channels, which is said to fail if all are allowed.
                    try await server.perform(commands[0])
                    for command in commands.dropFirst() { _ = try await server.command(command) }
                }
                #expect(try await user.program("run", "x", "--", "true").status == 0)
            }
        }

        @Test func `the advice for a user with one key pattern is accepted`() async throws {
            try await followAdvice(for: "~app:* &* +@all", prefix: nil)
        }

        @Test(
            .enabled("needs Redis 7") { try await Self.hasSelectors() },
            arguments: ["(~app:* +@all)", "&* (~app:* +@all -@admin)", "~* +@read (~cache:* +@write)"])
        func `the advice for a user with selectors ends`(rules: String) async throws { try await followAdvice(for: rules, prefix: "app:") }

        @Test func `a user is not said to lack what it has`() async throws {
            try await withRedisServer(.init(extra: ["user app on >secret ~app:* &* +@all"])) { server in
                let detail = try await details(
                    of: "rights", by: program(server.url.replacing("://", with: "://app:secret@"), prefix: "app:"))
                #expect(detail.contains("~redlock.fence:app:*") && !detail.contains(/\s(\+|~app:)/), "\(detail)")
            }
        }

        @Test(arguments: ["~r/* ~redlock.*:r/*", "~r/* ~redlock.[^f]* ~redlock.fence:r/* ~redlock.fence:*:*"])
        func `doctor and run name the fencing floor that a user lacks`(keys: String) async throws {
            try await withVotingFleet(1) { fleet, _ in
                try await fleet[0].perform(["ACL", "SETUSER", "app", "on", ">secret", "&*", "+@all"] + keys.components(separatedBy: " "))
                let user = program(fleet[0].url.replacing("://", with: "://app:secret@"))
                let floor = "redlock.fence:redlock.floor"
                #expect(try await user("doctor", "--json").output.contains("~\(floor)"))
                let run = try await user("run", "r/1", "--", "true")
                #expect(run.status == 0 && run.errors.contains(floor), "\(run)")

                try await fleet[0].perform("ACL", "SETUSER", "app", "~\(floor)")
                #expect(try await !user("doctor", "--json").output.contains(floor))
                #expect(try await !user("run", "r/1", "--", "true").errors.contains(floor))
            }
        }

        @Test func `a client certificate is not taken for the default user`() async throws {
            let authority = try await CertificateAuthority()
            let client = try await authority.clientCertificate(days: 30)
            let config = ["tls-auth-clients yes", "user default on nopass ~* &* +@all -acl -scan"]
            try await withRedisServer(.init(tls: authority.certificate(), extra: config)) { server in
                let url = "\(server.url)&cert=\(client.certificatePath)&key=\(client.keyPath)"
                let isNamed = try await server.cli("ACL", "WHOAMI").contains("User default")
                let detail = try await details(of: "rights", by: program(url))
                #expect(detail == "\(isNamed ? "user default" : "the user of the client certificate") lacks +scan")
            }
        }

        @Test(arguments: [("/20", "+@all"), ("/1", "-select")])
        func `nothing is written to or concluded from another database`(path: String, rule: String) async throws {
            try await withRedisServer { server in
                try await server.perform("SET", "customer:1", "data")
                try await server.perform("ACL", "SETUSER", "default", rule)
                let doctor = try await program(server.url + path)("doctor")
                #expect(doctor.status == 2 && !doctor.text.contains(/ok (writes|rights|leftovers)|customer:1/), "\(doctor)")
                #expect(try await server.cli("INFO", "persistence").contains(/rdb_changes_since_last_save:1\b/))
            }
        }

        @Test func `the buffers of replicas do not fill a server`() async throws {
            try await withRedisServer(.init(extra: ["maxmemory 100mb"])) { server in
                let fields = ["used_memory:": 150 << 20, "mem_not_counted_for_evict:": 149 << 20]
                let proxy = try LoopbackServer.editingInfo(of: server.port) { line in
                    fields.first { line.hasPrefix($0.key) }.map { "\($0.key)\($0.value)" } ?? line
                }
                defer { proxy.stop() }
                #expect(try await details(of: "memory", by: program("redis://127.0.0.1:\(proxy.port)")).contains("none is near its limit"))
            }
        }

        @Test func `a list of clients that is too long is not blamed on the user`() async throws {
            try await withRedisServer { server in
                let script = "{ printf 'CLIENT SETNAME '; head -c 9000000 /dev/zero | tr '\\0' a; printf '\\nBLPOP nothing 0\\n'; }"
                let crowd = try Program().start(["-c", "\(script) | redis-cli -s '\(server.unixSocketPath)'"], "/bin/sh")
                try await eventually("the long name", within: .seconds(120)) {
                    try await server.cli("INFO", "clients").contains("blocked_clients:1")
                }
                let doctor = try await program(server.url + "?throwaway=true")("doctor")
                #expect(doctor.status == 0 && doctor.text.contains("too long to read"), "\(doctor)")
                await server.kill()
                _ = await crowd.end
            }
        }

        @Test func `a throwaway server that hides INFO is not said to wait after a restart`() async throws {
            try await withRedisServer { server in
                try await server.perform("ACL", "SETUSER", "default", "-info")
                let program = Program(nodes: [server.url + "?throwaway=true"], variables: ["REDLOCK_TIMEOUT": "20s"])
                #expect(try await details(of: "persistence", by: program).hasPrefix("is a throwaway server"))
            }
        }

        @Test func `Sentinels whose quorum is too high are a warning, until the advice is followed`() async throws {
            try await withSentinelGroup(.init(downAfterMilliseconds: 600_000)) { group in
                for sentinel in group.sentinels { try await sentinel.perform("SENTINEL", "SET", group.options.name, "quorum", "4") }
                let program = Program(nodes: [group.url], variables: ["REDLOCK_TIMEOUT": "20s"])
                let doctor = try await program("doctor")
                #expect(doctor.text.contains("warning failover its Sentinels could not fail over"), "\(doctor)")
                let quorum = try #require(doctor.text.firstMatch(of: /`SENTINEL SET \S+ quorum (\d)`/)).1
                for sentinel in group.sentinels {
                    try await sentinel.perform("SENTINEL", "SET", group.options.name, "quorum", String(quorum))
                }
                #expect(try await !details(of: "failover", by: program).contains("fail over"))
            }
        }
    }
}
