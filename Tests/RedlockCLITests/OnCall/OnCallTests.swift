import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Situations in which a command could lead an operator to the wrong process, on a server that holds other data too.
    @Suite("The operator's commands in an incident", .takesTurns, .long, .timeLimit(.minutes(5)))
    struct OnCallTests {
        /// A server with some clients, which are killed at the end of the test.
        private final class Site {
            let server: RedisServer
            let program: Program
            private(set) var clients: [String: Program.Running] = [:]

            init(_ server: RedisServer) {
                self.server = server
                program = Program(nodes: [server.url], variables: ["REDLOCK_QUARANTINE": "false", "PATH": Program.searchPath])
            }

            /// Starts a client, and waits until the nodes have its name.
            func start(_ name: String, _ arguments: String..., showingIn lock: String) async throws {
                clients[name] = try program.start(["run"] + arguments + ["--name", name, "--wait", "10m", "--", "sleep", "600"])
                try await expect(lock, toShow: name)
            }

            func startLeader(_ name: String, of lock: String) async throws {
                let arguments = ["lead", server.url, lock, name, "/nonexistent"]
                clients[name] = try program.start(arguments, builtProgram("Role", unless: "REDLOCK_ROLE"))
                try await expect(lock, toShow: name)
            }

            func expect(_ lock: String, toShow text: String) async throws {
                try await eventually("\(text) in \(lock)", within: .seconds(120), every: .milliseconds(200)) {
                    try await inspect(lock).contains(text)
                }
            }

            /// The output of `redlock inspect`, on one line.
            func inspect(_ lock: String) async throws -> String {
                try await program("inspect", lock).output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            }

            func end(_ name: String) async {
                clients[name]?.signal(SIGTERM)
                _ = await clients.removeValue(forKey: name)?.end
            }
        }

        private func withSite(_ body: (Site) async throws -> Void) async throws {
            try await withRedisServer { server in
                try await server.perform("HSET", "profile", "name", "value")
                try await server.perform("SET", "greeting", "hello")
                let site = Site(server)
                do { try await body(site) } catch { Issue.record(error) }
                for client in site.clients.values { client.signal(SIGKILL) }
                for client in site.clients.values { _ = await client.end }
            }
        }

        // MARK: One lock is stuck

        /// Follows the runbook's steps that find a suspect, and returns the processes that they blame.
        private func suspects(of lock: String, on site: Site) async throws -> [String] {
            let steps = try PrintedSteps("One lock is stuck")
            let shown = try await site.inspect(lock)
            let rows: [(words: String, names: Regex<(Substring, Substring)>)] = [
                ("shared by", /shared by: \d+ \((.*?)\)/), ("a semaphore", /ago (\S+)/), ("held by", /held by \S+ \((.*?)\)/),
            ]
            let row = try #require(rows.first { shown.contains($0.words) }, "\(shown)")
            try steps.read("| `\(row.words)` |")
            let names = shown.matches(of: row.names).flatMap { String($0.1).components(separatedBy: ", ") }
            let search = try steps.line("redlock list |")
            try steps.read("If the suspect's name appears after `waiting` in a row, go back to step 1 with that row's lock")
            var suspects: [String] = []
            for name in names {
                let rows = try await site.program.shell(search.replacing("report.sh@web-3:6722", with: name)).output.split(separator: "\n")
                let awaited = rows.first { $0.components(separatedBy: "waiting").dropFirst().joined().contains(name) }
                guard let awaited else {
                    suspects.append(name)
                    continue
                }
                suspects += try await self.suspects(of: String(awaited.prefix { $0 != " " }), on: site)
            }
            return suspects
        }

        @Test func `the runbook leads to a stuck reader, permit and leader, and past a set that waits`() async throws {
            try await withSite { site in
                try await site.start("stuck-reader", "catalogue", "--shared", showingIn: "catalogue")
                try await site.start("healthy-reader", "catalogue", "--shared", showingIn: "catalogue")
                try await site.start("writer", "catalogue", showingIn: "catalogue")
                #expect(try await suspects(of: "catalogue", on: site) == ["healthy-reader", "stuck-reader"])
                await site.end("healthy-reader")

                try await site.start("stuck-worker", "reports", "--permits", "1", showingIn: "reports")
                try await site.start("next-worker", "reports", "--permits", "1", showingIn: "reports")
                try await site.startLeader("stuck-leader", of: "scheduler")
                try await site.startLeader("standby", of: "scheduler")
                // The set keeps `accounts` while it waits for `prices`.
                try await site.start("stuck-import", "prices", showingIn: "prices")
                try await site.start("transfer", "accounts", "prices", showingIn: "prices")

                let cases = [
                    ("catalogue", "stuck-reader", "writer"), ("reports", "stuck-worker", "next-worker"),
                    ("scheduler", "stuck-leader", nil), ("accounts", "stuck-import", nil),
                ]
                for (lock, culprit, successor) in cases {
                    #expect(try await suspects(of: lock, on: site) == [culprit])
                    guard let successor else { continue }
                    await site.end(culprit)
                    try await eventually("\(successor) holds \(lock)", within: .seconds(120), every: .milliseconds(200)) {
                        let shown = try await site.inspect(lock)
                        return shown.contains(successor) && !shown.contains("waiting")
                    }
                }
            }
        }

        // MARK: Refusals

        @Test func `a refused set names the lock that was in its way`() async throws {
            try await withSite { site in
                try await site.start("reader", "a", "--shared", showingIn: "a")
                try await site.start("importer", "b", showingIn: "b")
                for wait in [["--try"], ["--wait", "1s"]] {
                    let refusal = try await site.program.start(["run", "a", "b", "--shared"] + wait + ["--", "true"]).end
                    #expect(refusal.status == 75 && refusal.errors.contains("the lock on b is held by importer"), "\(refusal)")
                }
            }
        }

        // MARK: Forced releases

        @Test func `a semaphore and a pattern are not free already`() async throws {
            try await withSite { site in
                try await site.start("worker", "reports", "--permits", "1", showingIn: "reports")
                for (name, remedy) in [("reports", "`redlock inspect reports`"), ("rep*", "`redlock list 'rep*'`")] {
                    let text = try await site.program("release", name, "--force", "--yes")
                    #expect(text.status == 75 && text.output.contains(remedy), "\(text)")
                    #expect(try await site.program("release", name, "--force", "--yes", "--json")["verdict"] == "not_released")
                }
                #expect(try await site.inspect("rep*").contains("`redlock list 'rep*'`"))
                try await site.start("waiter", "reports", "--permits", "1", showingIn: "reports")
                #expect(try await site.program("release", "reports#turnstile-1", "--force", "--yes").output.contains("taken from") == false)
                // A script whose own lock has expired is not concerned with the semaphore, nor one whose name matches nothing.
                #expect(try await site.program("release", "reports", "--token", "its-own-token").status == 0)
                #expect(try await site.program("release", "page?id=[1]", "--force", "--yes").status == 0)
                #expect(try await site.program("release", "reports#0", "--force", "--yes").output.contains("taken from worker"))
            }
        }

        @Test(.enabled(if: Machine.hasTerminals, "needs script(1) of util-linux"))
        func `a reader that begins while the question is open keeps its lock`() async throws {
            try await withSite { site in
                try await site.start("shown", "x", "--shared", showingIn: "x")
                let screen = EventLog()
                let answer = EventLog()
                defer { for file in [screen, answer] { file.remove() } }
                let typist = "until [ -e \(answer.path) ]; do sleep 0.1; done; echo x"
                let script = "{ \(typist); } | script -qfec 'redlock release x --force' /dev/null >\(screen.path)"
                let release = try site.program.start(["-c", script], "/bin/sh")
                defer { try? "".write(toFile: answer.path, atomically: false, encoding: .utf8) }
                try await eventually("the question", within: .seconds(120)) { screen.lines.joined().contains("to go on") }
                try await site.start("newcomer", "x", "--shared", showingIn: "x")
                try "".write(toFile: answer.path, atomically: false, encoding: .utf8)
                #expect(await release.end.status == 75, "\(screen.lines)")
                #expect(try await site.inspect("x").contains("shared by: 2 (newcomer, shown)"))
            }
        }

        @Test func `without a counter, the printed command gives a token above the holder's`() async throws {
            try await withSite { site in
                try await site.start("holder", "x", showingIn: "x")
                let token = try #require(UInt64(try await site.server.cli("GET", "redlock.fence:x")))
                site.clients["holder"]?.signal(SIGSTOP)
                try await site.server.perform("DEL", "redlock.fence:x")
                let release = try await site.program("release", "x", "--force", "--yes")
                let command = try #require(release.output.firstMatch(of: /`(redlock run .*)`/), "\(release)")
                let printed = try await site.program.shell(String(command.1)).output
                #expect(UInt64(printed.dropLast()) ?? 0 > token, "\(printed)")
            }
        }

        // MARK: What watch has not seen

        @Test func `watch is not complete while the node is silent, or has more keys than it can search`() async throws {
            try await withSite { site in
                nonisolated(nonsending) func isComplete() async throws -> Bool {
                    try await site.program("watch", "--json", "--count", "1", "--timeout", "5s").output.contains("\"complete\":true")
                }
                try await eventually("a complete sample", within: .seconds(120), isComplete)
                try await site.server.perform("EVAL", "for i = 1, 150000 do redis.call('SET', 'redlock.fence:' .. i, 1) end", "0")
                #expect(try await !isComplete())
                try await site.server.perform("FLUSHALL")
                site.server.pause()
                #expect(try await !isComplete())
            }
        }

        @Test func `locks that are free again give way to new ones under --limit`() async throws {
            try await withSite { site in
                let log = EventLog()
                defer { log.remove() }
                let watch = try site.program.start(
                    ["-c", "exec redlock watch 'n/*' --json --limit 10 --interval 200ms >\(log.path)"], "/bin/sh")
                defer { watch.signal(SIGKILL) }
                for round in 0..<3 {
                    let each = "for i = 1, 10 do redis.call(ARGV[1], 'n/\(round)/' .. i, unpack(ARGV, 2)) end"
                    try await site.server.perform("EVAL", each, "0", "SET", "token", "PX", "600000")
                    try await eventually("ten locks", within: .seconds(120)) { log.lines.count { $0.contains("n/\(round)/") } == 10 }
                    // A lock that had to wait for a free place would be "held", because its grant was not seen.
                    #expect(round == 0 || log.lines.count { $0.contains("n/\(round)/") && $0.contains("\"granted\"") } == 10)
                    try await site.server.perform("EVAL", each, "0", "DEL")
                    try await eventually("their releases", within: .seconds(120)) { log.lines.count { $0.contains("n/\(round)/") } == 20 }
                }
            }
        }
    }
}
