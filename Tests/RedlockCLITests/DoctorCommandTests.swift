import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Runs the doctor against real servers with each kind of misconfiguration.
    @Suite("redlock doctor", .takesTurns, .timeLimit(.minutes(3)))
    struct DoctorCommandTests {
        private struct Report: Decodable {
            let verdict: String
            let checks: [Finding]
        }

        private struct Finding: Decodable {
            let check, level, detail: String
            let nodes: [String]
            let remedy: String?
        }

        /// Runs the doctor, and returns its exit status and the findings that are not ok. The timeout is generous,
        /// because other processes may keep the machine busy.
        private func problems(_ nodes: [String], _ options: [String] = [], timeout: String = "10s") async throws
            -> (status: Int32, [Finding])
        {
            let result = try await Program(nodes: nodes).start(["doctor", "--json", "--timeout", timeout] + options).end
            let report = try JSONDecoder().decode(Report.self, from: Data(result.output.utf8))
            let found = report.checks.filter { $0.level != "ok" }
            let verdict = result.status == 2 ? "error" : found.isEmpty ? "ok" : "warning"
            #expect(report.verdict == verdict)
            #expect(Set(report.checks.map(\.check)).count == 18, "\(report)")
            return (result.status, found)
        }

        // MARK: Remedies

        /// The remedy for a check, followed by the commands and the lines of redis.conf that it quotes.
        private func advice(_ check: String, in found: [Finding]) throws -> (String, [String], [String]) {
            let remedy = found.first { $0.check == check }?.remedy
            let pieces = try #require(remedy, "nothing is wrong with \(check)").split(separator: "`", omittingEmptySubsequences: false)
            let copied = pieces.enumerated().filter { $0.offset % 2 == 1 }.map { String($0.element) }
            let commands = copied.filter { $0.first?.isUppercase == true }
            let lines = copied.filter { $0.first?.isLowercase == true }
            // Each CONFIG SET must also be given as a line for redis.conf, because a restart would undo it.
            for command in commands where command.hasPrefix("CONFIG SET ") { #expect(lines.contains(String(command.dropFirst(11)))) }
            return (pieces.joined(separator: "`"), commands, lines)
        }

        private func type(_ command: String, at server: RedisServer) async throws {
            #expect(try await server.command(command.split(separator: " ").map(String.init)) == "OK", "\(command)")
        }

        @Test("the suggested commands fix the problems when they are run as printed")
        func commands() async throws {
            // Each entry has simultaneous misconfigurations, and the checks that report them.
            let mistakes = [
                (["maxmemory 100mb maxmemory-policy allkeys-lru", "min-replicas-to-write 1"], ["memory", "writes"]),
                (["maxmemory 1"], ["memory"]),
            ]
            try await withVotingFleet(1) { fleet, nodes in
                for (faults, checks) in mistakes {
                    for fault in faults { try await type("CONFIG SET \(fault)", at: fleet[0]) }
                    let (status, found) = try await problems(nodes)
                    #expect(status == 2)
                    for check in checks {
                        let (remedy, commands, _) = try advice(check, in: found)
                        #expect(!commands.isEmpty, "\(remedy)")
                        for command in commands { try await type(command, at: fleet[0]) }
                    }
                    let rest = try await problems(nodes).1
                    #expect(rest.allSatisfy { !checks.contains($0.check) }, "\(found) \(rest)")
                }
            }
        }

        @Test func `a full cache takes writes after its operator has followed the advice`() async throws {
            try await withVotingFleet(1, .init(extra: ["maxmemory 8mb", "maxmemory-policy allkeys-lru"])) { fleet, nodes in
                let page = String(repeating: "x", count: 100_000)
                for number in 0..<100 { try await fleet[0].obey(["SET", "page:\(number)", page]) }
                let exception =
                    "if it is also a cache, give the locks another server, in all clients together "
                    + "(\"Change a shared setting\" in the runbook); otherwise"
                let (remedy, commands, _) = try advice("memory", in: try await problems(nodes).1)
                for command in commands where !remedy.hasPrefix(exception) { try await type(command, at: fleet[0]) }
                for number in 100..<200 { try #require(try await fleet[0].cli("SET", "page:\(number)", page) == "OK") }
                #expect(try await Program(nodes: nodes)("run", "x", "--", "true").errors.contains(exception))
            }
        }

        private static func refusesSecondLoopbackAddress() async throws -> Bool {
            guard LoopbackServer.canBeForeign else { return false }
            return try await withRedisServer(.init(extra: ["protected-mode yes"])) { server in
                let machine = try LoopbackServer.foreign(to: server.port)
                defer { machine.stop() }
                return try await !Program().shell("redis-cli -h 127.0.0.1 -p \(machine.port) PING").output.contains("PONG")
            }
        }

        @Test(
            "a server in protected mode gets a password, and then so do its clients",
            .enabled(if: LoopbackServer.canBeForeign, "needs 127.0.0.2"),
            .enabled("this server takes 127.0.0.2 for its own machine") { try await Self.refusesSecondLoopbackAddress() })
        func protectedMode() async throws {
            try await withRedisServer(.init(extra: ["protected-mode yes"])) { server in
                let machine = try LoopbackServer.foreign(to: server.port)
                defer { machine.stop() }
                let (remedy, commands, _) = try advice("reachable", in: try await problems(["redis://127.0.0.1:\(machine.port)"]).1)
                #expect(commands.count == 1 && remedy.contains("or to REDLOCK_NODES"), "\(remedy)")
                try await type(commands[0], at: server)
                let repaired = try await problems(["redis://:PASSWORD@127.0.0.1:\(machine.port)"]).1
                #expect(repaired.allSatisfy { $0.check != "reachable" }, "\(repaired)")
            }
        }

        @Test("gives remedies for servers at their client limit, with and without TLS, and for paused and dead servers")
        func overload() async throws {
            let certificate = try await CertificateAuthority().certificate()
            try await withRedisFleet([.init(), .init(tls: certificate)]) { fleet in
                func unreachable(_ nodes: [String], timeout: String = "10s") async throws -> [Finding] {
                    try await problems(nodes, timeout: timeout).1.filter { $0.check == "reachable" }
                }
                var crowds: [Program.Running] = []
                for server in fleet.servers {
                    crowds.append(try Program().start(["redis-cli", "-s", server.unixSocketPath, "BLPOP", "nothing", "0"], "/usr/bin/env"))
                    try await eventually("a client") { try await server.cli("CLIENT", "LIST").contains("cmd=blpop") }
                    try await server.perform("CONFIG", "SET", "maxclients", "1")
                }
                let full = try await unreachable(fleet.urls)
                #expect(full.flatMap(\.nodes).count == 2, "\(full)")
                for crowd in crowds {
                    crowd.signal(SIGKILL)
                    _ = await crowd.end
                }
                for finding in full {
                    let (remedy, commands, _) = try advice("reachable", in: [finding])
                    // Any fixed number could be below the server's limit.
                    #expect(commands == ["CONFIG GET maxclients", "CONFIG SET maxclients NUMBER"], "\(remedy)")
                    #expect(remedy.contains("disconnect some of its clients"), "\(remedy)")
                    for server in fleet.servers { try await type(#require(commands.last).replacing("NUMBER", with: "100"), at: server) }
                }
                #expect(try await unreachable(fleet.urls).isEmpty)

                for server in fleet.servers { server.pause() }
                var silent: [Finding] = []
                // A process that runs late can't blame the servers, so doctor asks to be run again.
                try await eventually("a run of doctor that is on time", within: .seconds(60)) {
                    silent = try await unreachable(fleet.urls + [LoopbackServer.refusing], timeout: "1s")
                    return !silent.contains { $0.detail.contains("this machine is too busy") }
                }
                let frozen = silent.filter { $0.remedy?.contains("check its process: it may be stalled") == true }
                #expect(frozen.flatMap(\.nodes).count == 2 && silent.flatMap(\.nodes).count == 3, "\(silent)")
                for server in fleet.servers { server.resume() }
            }
        }

        @Test("the suggested ACL rules grant all missing permissions")
        func rights() async throws {
            try await withVotingFleet(1) { fleet, _ in
                try await fleet[0].perform("ACL", "SETUSER", "locks", "on", ">s3cret", "~locks:*", "+get", "+set", "+info", "+ping")
                let url = "redis://locks:s3cret@127.0.0.1:\(fleet[0].port)"
                let prefix = ["--prefix", "locks:"]
                let (status, found) = try await problems([url], prefix)
                #expect(status == 2 && !"\(found)".contains("s3cret"))
                let lines = try advice("rights", in: found).1.filter { $0.hasPrefix("ACL SETUSER") }
                #expect(lines.count == 2 && lines[1].hasSuffix("&redlock.inbox:*"), "\(lines)")
                for right in ["~redlock.fence:locks:*", "+script|load", "~redlock.line:locks:*", "+zadd"] {
                    #expect(lines[0].contains(right))
                }
                // After the printed commands, no permission is missing.
                for line in lines { try await type(line, at: fleet[0]) }
                let (repaired, rest) = try await problems([url], prefix)
                #expect(repaired == 0 && rest.map(\.check) == ["nodes"], "\(rest)")
                let lock = try await Program(trusting: [url])("run", "x", "--prefix", "locks:", "--", "true")
                #expect(lock.status == 0, "\(lock)")
            }
        }

        @Test func `says that holders need EVAL, and not only commands`() async throws {
            try await withVotingFleet(1) { fleet, nodes in
                try await type("ACL SETUSER default -eval", at: fleet[0])
                let result = try await Program(nodes: nodes)("doctor", "--json", "--timeout=20s")
                #expect(result.status == 0 && result.output.contains("Holders can lose their locks"), "\(result)")
            }
        }

        @Test(arguments: ["status", "doctor"])
        func `needs few open files on a machine with many cores`(command: String) async throws {
            try await withVotingFleet(1) { _, nodes in
                let program = Program(nodes: nodes, variables: ["NIO_SINGLETON_GROUP_LOOP_COUNT": "384", "SWIFT_BACKTRACE": "enable=no"])
                let result = try await program.shell("ulimit -Sn 256; '\(Program.path)' \(command) --timeout=20s")
                #expect(result.status == 0, "\(result)")
            }
        }

        @Test("repairs a user without any permission in another database, and does not need UNSUBSCRIBE")
        func fewRights() async throws {
            try await withVotingFleet(1) { fleet, _ in
                let url = "redis://locks:s3cret@127.0.0.1:\(fleet[0].port)/1"
                _ = try await Program(nodes: ["\(fleet.urls[0])/1"])("admit", "--yes")
                try await fleet[0].perform("ACL", "SETUSER", "locks", "on", ">s3cret", "~*", "resetchannels", "-@all")
                let commands = try advice("rights", in: try await problems([url]).1).1
                #expect(commands.first?.contains("+select") == true && commands.first?.contains("+evalsha") == true, "\(commands)")
                for command in commands { try await type(command, at: fleet[0]) }
                #expect(try await fleet[0].cli("ACL", "DRYRUN", "locks", "UNSUBSCRIBE", "x") != "OK")
                let (status, rest) = try await problems([url])
                #expect(status == 0 && rest.map(\.check) == ["nodes"], "\(rest)")
            }
        }

        // MARK: Findings

        @Test("a healthy deployment has no findings and keeps no test keys; a key that never expires is a warning")
        func fleet() async throws {
            try await withVotingFleet { fleet, urls in
                let (healthy, none) = try await problems(urls, ["--strict"])
                #expect(healthy == 0 && none.isEmpty, "\(none)")
                let keys = try await fleet[0].cli("KEYS", "*").split(separator: "\n").sorted()
                #expect(keys == ["redlock.admitted", "redlock.admitted:redlock.intact"])

                for key in ["locks:old", "other"] { try await fleet[0].perform("SET", key, "x") }
                let (strict, leftover) = try await problems(urls, ["--prefix", "locks:", "--strict"])
                #expect(strict == 1 && leftover.map(\.check) == ["leftovers", "leftovers"], "\(leftover)")
                #expect(leftover[0].detail.contains("1 of 1 keys under the prefix"), "\(leftover)")
                #expect(leftover[1].detail.contains("for example other"), "\(leftover)")
            }
        }

        @Test("a server with a renamed SCAN votes, but its locks cannot be listed")
        func renamed() async throws {
            try await withVotingFleet(1, .init(extra: ["rename-command SCAN \"\""])) { _, nodes in
                let (status, found) = try await problems(nodes)
                #expect(status == 0 && found.map(\.check) == ["nodes", "rights"], "\(found)")
                let list = try await Program(nodes: nodes)("list")
                #expect(list.status == 69 && list.errors.isEmpty && list.output.contains("rename-command"), "\(list)")
            }
        }

        @Test("reports a quarantined server, a server that is listed twice, and an HTTP server")
        func double() async throws {
            let web = try LoopbackServer.web()
            defer { web.stop() }
            try await withRedisServer { server in
                let nodes = [server.url, "redis://localhost:\(server.port)", "redis://127.0.0.1:\(web.port)"]
                let (status, found) = try await problems(nodes)
                #expect(status == 2 && Set(found.map(\.check)).isSuperset(of: ["distinct", "uptime"]), "\(found)")
                #expect(found.first { $0.check == "reachable" }?.remedy?.contains("another program") == true, "\(found)")
            }
        }

        @Test("doctor and status report clients whose settings differ")
        func clients() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let log = EventLog()
                defer { log.remove() }
                let holders = try [("a", "60s"), ("b", "30s")].map { name, maxTTL in
                    try program.start([
                        "run", name, "--max-ttl", maxTTL, "--ttl", "10s", "--", "sh", "-c", "echo \(name) >>\(log.path); exec sleep 60",
                    ])
                }
                for name in ["a", "b"] { try await log.wait(for: name) }
                let found = try await problems(fleet.urls, ["--no-quarantine"]).1.first { $0.check == "clients" }
                #expect(found?.level == "error" && found?.detail.contains("redlock-run@127.0.0.1: maxTTL is") == true, "\(found as Any)")
                let status = try await program("status", "--json")
                #expect(status.output.contains("odd_clients") && status.status == 0, "\(status)")
                holders[1].signal(SIGTERM)
                _ = await holders[1].end
                // The remaining client has the same settings as the doctor.
                #expect(try await problems(fleet.urls, ["--no-quarantine"]).1.allSatisfy { $0.check != "clients" })
                holders[0].signal(SIGTERM)
                _ = await holders[0].end
            }
        }

        @Test("reports Cluster, renamed commands and Sentinel, with the changes to redis.conf that fix them")
        func kinds() async throws {
            let options = ["cluster-enabled yes", "rename-command SCRIPT \"\""].map { RedisServer.Options(extra: [$0]) }
            try await withRedisFleet(options) { fleet in
                let (status, found) = try await problems(fleet.urls)
                #expect(status == 2 && found.contains { $0.check == "quorum" && $0.level == "error" }, "\(found)")
                #expect(found.contains { $0.check == "mode" && $0.level == "error" && $0.detail.contains("0 of 16384") }, "\(found)")
                #expect(try advice("mode", in: found).2 == ["cluster-enabled no"])
                #expect(try advice("reachable", in: found).0.contains("remove these lines"))
                // Even a Cluster node with all slots cannot vote, because a lock and its fencing counter hash to
                // different slots.
                let cluster = fleet[0]
                try await cluster.perform("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
                try await eventually("a Cluster") { try await cluster.cli("CLUSTER", "INFO").contains("cluster_state:ok") }
                #expect(try await problems([cluster.url]).1.contains { $0.check == "mode" && $0.level == "error" })
                let refused = try await Program(trusting: [cluster.url])("status")
                #expect(refused.status == 69 && refused.output.contains("CROSSSLOT"), "\(refused)")
            }
            let config = FileManager.default.temporaryDirectory.appendingPathComponent("redlock-\(UUID().uuidString).conf")
            defer { try? FileManager.default.removeItem(at: config) }
            // This port is free, because our own server has just released it.
            let port = try await withRedisServer { $0.port }
            try Data("port \(port)\nbind 127.0.0.1\n".utf8).write(to: config)
            let sentinel = try GuardedProcess("/usr/bin/env", ["redis-server", config.path, "--sentinel"], log: "/dev/null")
            var found: [Finding] = []
            for _ in 0..<50 where !found.contains(where: { $0.check == "mode" }) {
                try await Task.sleep(for: .milliseconds(100))
                found = try await problems(["redis://127.0.0.1:\(port)"]).1
            }
            #expect(found.contains { $0.check == "mode" && $0.level == "error" && $0.detail.contains("Sentinel") }, "\(found)")
            #expect(!found.contains { $0.check == "reachable" || $0.check == "writes" }, "\(found)")
            await sentinel.kill()
        }

        @Test func `says that it has not checked a client certificate, which ends first`() async throws {
            let authority = try await CertificateAuthority()
            let client = try await authority.clientCertificate(days: 1)
            try await withRedisServer(.init(tls: authority.certificate(), extra: ["tls-auth-clients yes"])) { server in
                let program = Program(nodes: ["\(server.url)&cert=\(client.certificatePath)&key=\(client.keyPath)"])
                let output = try await program("doctor", "--json", "--timeout=20s").output
                let isSaid = output.contains(/the certificate of 1 server expires in \d\d days; those of CAs and clients are not checked/)
                #expect(isSaid, "\(output)")
            }
        }

        @Test("reports a certificate that expires soon, and one that has expired")
        func tls() async throws {
            let authority = try await CertificateAuthority()
            let soon = try await authority.certificate(days: 3)
            let ended = try await authority.certificate(days: 0)
            try await withRedisFleet([.init(tls: soon), .init(tls: ended)]) { fleet in
                let found = try await problems(fleet.urls).1
                #expect(found.contains { $0.check == "tls" && $0.level == "warning" && $0.detail.contains("expires in ") }, "\(found)")
                #expect(found.contains { $0.check == "reachable" && $0.detail.contains("expired") }, "\(found)")
            }
        }
    }
}
