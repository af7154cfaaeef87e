import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("The operator's commands for a user with few permissions", .takesTurns, .timeLimit(.minutes(3)))
    struct RestrictedUserTests {
        /// Creates a user with these ACL rules on all servers, and returns the command that logs in as that user.
        private func user(_ rules: String, on servers: [RedisServer], path: String = "") async throws -> Program {
            for server in servers { try await server.perform("ACL SETUSER u reset on >pw \(rules)".components(separatedBy: " ")) }
            return Program(patientWith: servers.map { "redis://u:pw@127.0.0.1:\($0.port)\(path)" })
        }

        private static let readOnly = "~* +@read +info +time +select +client|setname +client|list +script|load +eval"

        @Test func `inspect and release work without TIME, and leave out what needs it`() async throws {
            try await withRedisServer { server in
                let program = try await user("~* +@all -time", on: [server])
                try await server.perform("SET", "x", lockValue("holder"), "PX", "600000")
                try await server.perform("SET", "redlock.fence:x", "7")
                try await server.perform("ZADD", "redlock.line:x", "1", lockValue("next", number: 1))
                let entry = "5 9000000000000 2000 0 0 0 \(lockValue("next"))"
                try await server.perform("HSET", "redlock.turn:x", lockValue("next", number: 1), entry)
                let held = try await program("inspect", "x")
                #expect(held.status == 0 && held.text.contains("holder") && !held.text.contains("ago"), "\(held)")
                #expect(held.text.contains("waiting: 1 (next)"), "\(held)")
                #expect(try await program("list").text.contains("waiting: 1 (next)"))
                #expect(try await program("release", "x", "--force", "--yes").status == 0)

                try await server.share("y", among: ["reader"])
                try await server.perform("ZADD", "redlock.readers:y", "1", lockValue("ended"))
                let shared = try await program("inspect", "y")
                #expect(shared.text.contains("shared by: 1 (reader)") && !shared.text.contains("unknown"), "\(shared)")
            }
        }

        @Test func `a wrong database or a needless password is not blamed on permissions`() async throws {
            try await withRedisServer { server in
                let cases = [
                    (Program(patientWith: ["redis://127.0.0.1:\(server.port)/99"]), "has no database 99"),
                    (Program(patientWith: ["redis://:pw@127.0.0.1:\(server.port)"]), "it has no password"),
                    (try await user(Self.readOnly, on: [server], path: "/99"), "has no database 99"),
                ]
                for (program, cause) in cases {
                    for command in [["status"], ["doctor"], ["watch", "--count", "1"]] {
                        let text = try await program.start(command).end.text
                        #expect(!text.contains("no node responds"), "\(text)")
                        #expect(text.contains(cause) && text.lowercased().contains("no lock can be acquired"), "\(text)")
                        #expect(!text.contains(/may not acquire locks|is missing a permission/), "\(text)")
                    }
                }
            }
        }

        @Test func `status shows a read-only user which nodes are healthy`() async throws {
            try await withRedisFleet(3) { fleet in
                let program = try await user(Self.readOnly, on: fleet.servers)
                let healthy = try await program("status")
                #expect(healthy.status == 69 && healthy.text.ranges(of: /:\d+ responds \d/).count == 3, "\(healthy)")
                #expect(healthy.text.ranges(of: "a node that \"responds\" does not allow this user").count == 1, "\(healthy)")
                #expect(try await program("status", "--json")["nodes.state"] == ["unfit", "unfit", "unfit"])

                for index in [1, 2] { await fleet[index].kill() }
                let outage = try await program("status").text
                #expect(outage.contains("at most 1 votes, the quorum is 2: no lock can be acquired"), "\(outage)")
                #expect(!outage.contains("no vote") && !healthy.text.contains("no vote"), "\(outage)")
                #expect(try await program("doctor").text.contains("at most 1 of 3 nodes can vote"))
            }
        }

        @Test func `doctor offers write permissions only to a user that is not read-only`() async throws {
            try await withRedisServer { server in
                var users = [(Self.readOnly, true), ("~* +@all -set", false), ("~other:* +@all", false)]
                // Redis 6.2 has no read-only key patterns.
                if try await server.cli("ACL", "SETUSER", "u", "%R~*") == "OK" { users.append(("%R~* +@all", true)) }
                for (rules, isReadOnly) in users {
                    let report = try await user(rules, on: [server])("doctor")
                    #expect(report.status == 2 && report.text.contains("`ACL SETUSER u ") != isReadOnly, "\(rules): \(report)")
                    #expect(report.text.contains("meant to be read-only") == isReadOnly, "\(rules): \(report)")
                }
            }
        }

        @Test func `doctor tells a user without permissions that it may not run the checks`() async throws {
            try await withRedisFleet(3) { fleet in
                let program = try await user("-@all", on: fleet.servers)
                let report = try await program("doctor").text
                #expect(report.contains("this user may not run the checks") && !report.contains("no node responds"), "\(report)")
                #expect(try await !program("status").text.contains("no vote"))
                for index in [1, 2] { await fleet[index].kill() }
                #expect(try await program("doctor").text.contains("only 1 of 3 nodes respond"))
            }
        }
    }
}
