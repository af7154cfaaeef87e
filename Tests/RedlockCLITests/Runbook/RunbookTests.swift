import Foundation
import RedisServers
import Redlock
import TestSupport
import Testing

extension EndToEnd {
    /// Runs the commands of each entry in Runbook.md on servers in the state that it describes, and compares the output
    /// with the article.
    @Suite(.takesTurns, .timeLimit(.minutes(3)))
    struct RunbookTests {
        private let runbook = try? MarkdownArticle("Runbook.md")
        /// The path of the configuration file, which by default turns off the quarantine of the fresh test servers.
        private let settings = NSTemporaryDirectory() + "redlock-runbook-\(UUID().uuidString).yaml"

        /// A shell environment in which the runbook's commands find `redlock` and the nodes.
        private func terminal(_ nodes: [String], quarantine: Bool = false) throws -> Program {
            try "quarantine: \(quarantine)\nnodes: [\(nodes.joined(separator: ", "))]\n"
                .write(toFile: settings, atomically: true, encoding: .utf8)
            return Program(variables: ["PATH": Program.searchPath, "REDLOCK_CONFIG": settings])
        }

        private func commands(_ entry: String) throws -> [String] { try #require(runbook).blocks("sh", below: entry) }

        /// Checks that each line of an entry's output is in `output`, whatever its times, versions, names and addresses
        /// are.
        private func expect(_ output: String, of entry: String, sourceLocation: SourceLocation = #_sourceLocation) throws {
            let blocks = try #require(runbook).blocks("", below: entry)
            let shown = try #require(blocks.first, sourceLocation: sourceLocation)
            for line in shown.split(separator: "\n") where !normalised(output).contains(normalised(String(line))) {
                Issue.record("Runbook.md, \(entry), shows:\n\(line)\nbut this was printed:\n\(output)", sourceLocation: sourceLocation)
            }
        }

        /// Replaces URLs, names, tokens, times and versions by placeholders.
        private func normalised(_ text: String) -> String {
            text.replacing(/rediss?:\/\/\S+/, with: "URL").replacing(/\(\S+@\S+:\d+\)/, with: "(NAME)").replacing(
                /[0-9a-f]{8}…/, with: "TOKEN"
            )
            .replacing(/(?:\d+(?:\.\d+)? ?(?:ms|s|m|h)\b\s*)+/, with: "TIME ").replacing(/\d+(?:\.\d+)+|\d{10,}/, with: "NUMBER")
            .replacing(/\s+/, with: " ").replacing("valkey NUMBER", with: "redis NUMBER")
        }

        @Test func `nobody can lock`() async throws {
            defer { try? FileManager.default.removeItem(atPath: settings) }
            try await withRedisFleet(5) { fleet in
                for dead in [1, 2, 4] { await fleet[dead].kill() }
                let result = try await terminal(fleet.urls).shell(commands("Nobody can lock")[0])
                #expect(result.status == 69)
                try expect(result.output, of: "Nobody can lock")
            }
        }

        @Test func `a read-only user sees which nodes vote, are paused or are down`() async throws {
            defer { try? FileManager.default.removeItem(atPath: settings) }
            let entry = "Check node health as a read-only user"
            let user = try MarkdownArticle("DeployingNodes.md").text.split(separator: "\n").first { $0.hasPrefix("user viewer ") }
            try await withRedisFleet(3, .init(extra: [String(try #require(user))])) { fleet in
                try await fleet[0].admit()
                await fleet[2].kill()
                var terminal = try terminal(fleet.urls.map { $0.replacing("://", with: "://viewer:PASSWORD@") }, quarantine: true)
                // The second node's quarantine must outlast the test on a busy machine.
                terminal.variables["REDLOCK_MAX_TTL"] = "10m"
                try expect(await terminal.shell(commands(entry)[0]).output, of: entry)
            }
        }

        @Test func `a job does not run`() async throws {
            defer { try? FileManager.default.removeItem(atPath: settings) }
            try await withRedisServer { server in
                try await server.perform("SET", "redlock.job:report", "redlock.job 0 1 completed 0 from=0 until=60000 due=60000")
                let result = try await terminal([server.url]).shell(commands("A job does not run")[0])
                #expect(result.status == 2)
                try expect(result.output, of: "A job does not run")
            }
        }

        @Test func `nodes were just restarted`() async throws {
            defer { try? FileManager.default.removeItem(atPath: settings) }
            try await withRedisFleet(5) { fleet in
                let result = try await terminal(fleet.urls, quarantine: true).shell(commands("Nodes were just restarted")[0])
                try expect(result.output, of: "Nodes were just restarted")
            }
        }

        @Test func `one lock is stuck, and its holder loses it in the middle of a job`() async throws {
            defer { try? FileManager.default.removeItem(atPath: settings) }
            try await withRedisFleet(5) { fleet in
                let terminal = try terminal(fleet.urls)
                let log = EventLog()
                defer { log.remove() }
                let holder = try terminal.start(
                    ["run", "nightly-report", "--ttl", "3s", "--", "sh", "-c", "echo started >>\(log.path); sleep 60"])
                try await log.wait(for: "started")

                try expect(await terminal.shell(commands("One lock is stuck")[0]).output, of: "One lock is stuck")
                // There is no terminal for the confirmation, so add --yes.
                let release = try commands("Release a lock by force")[0].trimmingCharacters(in: .newlines) + " --yes"
                try expect(await terminal.shell(release).output, of: "Release a lock by force")

                let end = await holder.end
                #expect(end.status == 70)
                let reasons = [LeaseLoss.refused, .unreachable, .notExtended].map(\.description)
                #expect(end.errors.contains(reasons[0]))
                try expect(reasons.joined(separator: "\n"), of: "A lock was lost in the middle of a job")
            }
        }

        @Test func `replace a node`() async throws {
            defer { try? FileManager.default.removeItem(atPath: settings) }
            try await withRedisFleet(5) { fleet in
                await fleet[4].kill()
                try await withRedisServer { new in
                    let result = try await terminal(fleet.urls.dropLast() + [new.url]).shell(commands("Replace a node")[0])
                    try expect(result.output, of: "Replace a node")
                }
            }
        }

        @Test func `rotate the password`() async throws {
            defer { try? FileManager.default.removeItem(atPath: settings) }
            let users = try #require(MarkdownArticle("DeployingNodes.md").blocks("").first).split(separator: "\n").map(String.init)
            try await withRedisServer(.init(extra: users)) { server in
                var administrator = try terminal([])
                administrator.variables["REDISCLI_AUTH"] = "ADMINPASSWORD"
                let steps = try commands("Rotate the password").map {
                    $0.replacing("-h 10.0.0.1", with: "-h 127.0.0.1 -p \(server.port)").replacing(" --askpass", with: "")
                }
                #expect(steps.count == 2)
                func status(_ password: String) async throws -> Program.Result {
                    try await terminal(["redis://locks:\(password)@127.0.0.1:\(server.port)"])("status")
                }
                _ = try await administrator.shell(steps[0])
                for password in ["PASSWORD", "NEWPASSWORD"] { #expect(try await status(password).status == 0) }
                _ = try await administrator.shell(steps[1])
                #expect(try await status("NEWPASSWORD").status == 0)
                try expect(await status("PASSWORD").output, of: "Rotate the password")
            }
        }
    }
}
