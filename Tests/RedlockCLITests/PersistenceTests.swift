import Foundation
import RedisServers
import Redlock
import TestSupport
import Testing

extension EndToEnd {
    @Suite("What a restart keeps, and what redlock doctor says of it", .takesTurns, .timeLimit(.minutes(3)))
    struct PersistenceTests {
        /// The doctor's exit status, and its text without line breaks.
        private func doctor(_ nodes: [String], _ options: String...) async throws -> (status: Int32, text: String) {
            let result = try await Program(nodes: nodes).start(["doctor", "--timeout=20s"] + options).end
            return (result.status, result.output.split(whereSeparator: \.isWhitespace).joined(separator: " "))
        }

        @Test(arguments: [
            ("appendfsync always", "note"), ("appendfsync everysec", "error"), ("appendonly no", "error"),
            ("no-appendfsync-on-rewrite yes", "error"), ("rename-command CONFIG hidden", "warning"),
        ])
        func `no setting replaces the quarantine`(line: String, level: String) async throws {
            try await withVotingFleet(3, .init(appendonly: true, extra: [line])) { _, nodes in
                let report = try await doctor(nodes, "--no-quarantine")
                #expect(report.status == (level == "error" ? 2 : 0) && report.text.contains("\(level) persistence"), "\(report)")
                #expect(report.text.contains("remove --no-quarantine") && !report.text.contains(/appendfsync always|healthy/), "\(report)")
                #expect(try await doctor(nodes).text.contains("ok persistence"))
            }
        }

        @Test func `run and status warn once of a quarantine that is off, even if every write is saved`() async throws {
            try await withVotingFleet(1, .init(appendonly: true)) { _, nodes async throws in
                func warnings(_ arguments: String...) async throws -> Int {
                    let result = try await Program(nodes: nodes, variables: ["REDLOCK_TIMEOUT": "20s"]).start(arguments).end
                    #expect(result.status == 0, "\(result)")
                    return (result.output + result.errors).ranges(of: /turn\s+the\s+quarantine\s+on/).count
                }
                #expect(try await warnings("run", "a", "--no-quarantine", "--", "true") == 1)
                #expect(try await warnings("status", "--no-quarantine") == 1)
                #expect(try await warnings("run", "a", "--", "true") == 0)
            }
        }

        @Test func `a default user without rights is noted, until the remedy is followed`() async throws {
            try await withVotingFleet(1, .init(password: "s3cret", username: "admin", appendonly: true)) { fleet, nodes in
                #expect(try await doctor(nodes, "--no-quarantine").text.contains("error persistence"))
                let report = try await doctor(nodes)
                #expect(report.status == 0 && report.text.contains("note persistence can lose locks"), "\(report)")
                #expect(report.text.contains("change its line"), "a second line for the user keeps Redis from starting")
                let command = try #require(report.text.firstMatch(of: /`(ACL SETUSER .*?)`/)).1
                try await fleet[0].obey(command.components(separatedBy: " "))
                #expect(try await !doctor(nodes).text.contains("note"))
            }
        }

        @Test func `a user who may not check the default user is told so`() async throws {
            let configuration = try #require(MarkdownArticle("DeployingNodes.md").blocks("").first)
            try await withVotingFleet(1, .init(appendonly: true, extra: [configuration]), login: "locks:PASSWORD@") { _, nodes in
                #expect(try await doctor(nodes).text.contains("unknown persistence whether a restart keeps jobs"))
                #expect(try await doctor(nodes, "--no-quarantine").text.contains("warning persistence"))
                let asAdmin = try await doctor([nodes[0].replacing("locks:", with: "admin:ADMIN")])
                #expect(asAdmin.status == 0 && !asAdmin.text.contains(/unknown persistence|note/), "\(asAdmin)")
            }
        }

        @Test(arguments: [
            ("aof_last_write_status:", "err", "has failed"), ("aof_last_bgrewrite_status:", "err", "has failed"),
            ("aof_delayed_fsync:", "3", "has had to wait"),
        ])
        func `trouble with the disk is a note`(field: String, value: String, note: String) async throws {
            try await withVotingFleet(1, .init(appendonly: true)) { fleet, _ in
                let proxy = try LoopbackServer.editingInfo(of: fleet[0].port) { $0.hasPrefix(field) ? field + value : $0 }
                defer { proxy.stop() }
                let report = try await doctor(["redis://127.0.0.1:\(proxy.port)"])
                #expect(report.status == 0 && report.text.contains("note persistence \(note)"), "\(report)")
            }
        }

        @Test func `there is no doubt about the default user of Redis 6, which lacks ACL DRYRUN`() async throws {
            let user = "user admin on >s3cret ~* &* +@all -acl|dryrun"
            try await withVotingFleet(1, .init(appendonly: true, extra: [user])) { fleet, _ in
                let proxy = try LoopbackServer.editingInfo(of: fleet[0].port) {
                    $0.hasPrefix("redis_version:") ? "redis_version:6.2.6" : $0
                }
                defer { proxy.stop() }
                let report = try await doctor(["redis://admin:s3cret@127.0.0.1:\(proxy.port)"])
                #expect(report.text.contains("ok persistence") && !report.text.contains("DRYRUN"), "\(report)")
                #expect(try await doctor(["redis://admin:s3cret@127.0.0.1:\(fleet[0].port)"]).text.contains("DRYRUN"))
            }
        }

        @Test func `the manual's check fails if the server has refused to turn persistence on`() async throws {
            try await withRedisServer(.init(extra: ["user default on nopass ~* &* +@all -config"])) { server in
                let conversion = try PrintedSteps("Persistence", in: "DeployingNodes.md").command("CONFIG SET")
                #expect(try await server.command(conversion).hasPrefix("NOPERM"))
                #expect(try await !server.showsFirstFile())
            }
        }

        @Test(arguments: [false, true])
        func `by the manual's steps, a server whose default user is off keeps old and new fences`(rewritesFile: Bool) async throws {
            try await withRedisServer(.stock) { server in
                let login = "shop:s3cret@"
                try server.edit("user", to: "user default off\nuser shop on >s3cret ~* +@all")
                try await server.restartFromFile()
                let old = OtherData(on: server, login: login)
                try await old.store()

                let steps = try PrintedSteps("Fencing in Redis", in: "Fencing.md")
                try steps.read("[turn on persistence](DeployingNodes.md#persistence)")
                try await server.turnOnPersistence(login: login)
                let syncing = try steps.command("CONFIG SET")
                #expect(try await server.send(syncing, login: login) == "OK")
                try server.edit("appendfsync", to: steps.line("appendfsync"))
                // A Sentinel does this in a failover.
                if rewritesFile { #expect(try await server.send(["CONFIG", "REWRITE"], login: login) == "OK") }

                var new = old
                new.hashTag = "{new}"
                try await new.store()
                try await server.restartFromFile(after: SIGKILL)
                for data in [old, new] { try await data.expectAfterRestart() }
            }
        }
    }
}
