import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("redlock watch", .takesTurns, .timeLimit(.minutes(2)))
    struct WatchCommandTests {
        private struct Line: Decodable {
            let event: String
            let resource: String?
            let node: String?
            let held: Int?
            let voting: Int?
        }

        private func lines(_ output: String) throws -> [Line] {
            try output.split(separator: "\n").map { try JSONDecoder().decode(Line.self, from: Data($0.utf8)) }
        }

        @Test("prints a JSON line for each change of a lock or a node")
        func events() async throws {
            try await withRedisFleet { fleet in
                let program = Program(trusting: fleet.urls)
                for server in fleet.servers {
                    try await server.perform("SET", "app:x", "first-holder-value", "PX", "60000")
                    try await server.perform("SET", "app:setting", "a value that never expires")
                    try await server.perform("SET", "other", "first-holder-value", "PX", "60000")
                    try await server.perform("HSET", "app:hash", "field", "value")
                }
                await fleet[4].kill()
                let log = EventLog()
                defer { log.remove() }
                let watching = try program.start(
                    ["-c", "exec \(Program.path) watch --json --prefix app: --interval 200ms --timeout 1s >\(log.path)"],
                    "/bin/sh")
                func wait(_ text: String) async throws {
                    try await eventually(text) { log.lines.contains { $0.contains(text) } }
                }
                try await wait("\"voting\":4")
                // One shell deletes all keys. If this process stalled before the last one, watch would report the lock as lost.
                let deletions = fleet.servers.prefix(4).map { "redis-cli -h 127.0.0.1 -p \($0.port) DEL app:x" }
                let deleted = try await program.shell(deletions.joined(separator: " && "))
                #expect(deleted.status == 0, "\(deleted)")
                try await wait("\"event\":\"released\"")
                fleet[3].pause()
                try await wait("\"voting\":3")
                watching.signal(SIGTERM)
                _ = await watching.end

                let all = try lines(log.lines.joined(separator: "\n"))
                // As in `list`, a string that never expires counts as a lock, because it would block that lock forever.
                let changes = all.compactMap { line in line.resource.map { "\($0) \(line.event)" } }
                #expect(changes == ["setting held", "x held", "x released"])
                #expect(all.filter { $0.event == "unreachable" }.compactMap(\.node) == [fleet.urls[4], fleet.urls[3]])
                let summaries = all.filter { $0.event == "summary" }
                #expect(summaries.first?.held == 2 && summaries.first?.voting == 4)
                #expect(summaries.last?.held == 1 && summaries.last?.voting == 3)
            }
        }

        @Test("reports no grants for locks that were beyond --limit, and marks the summary as incomplete")
        func limit() async throws {
            try await withRedisFleet(3) { fleet in
                for server in fleet.servers {
                    try await server.perform(
                        "EVAL", "for i = 1, 30 do redis.call('SET', 'n/' .. i, 'token' .. i, 'PX', i % 2 == 0 and 600000 or 1000) end", "0")
                }
                // Half of the locks expire soon, and others take their places among the ten that are tracked.
                let result = try await Program(trusting: fleet.urls)(
                    "watch", "--json", "--limit", "10", "--interval", "200ms", "--count", "12")
                let all = try lines(result.output)
                #expect(all.contains { $0.event == "held" } && !all.contains { $0.event == "granted" }, "\(result)")
                #expect(result.output.contains("\"complete\":false"))
                #expect(result.status == 0 && all.count { $0.event == "summary" } == 12, "\(result)")
            }
        }

        @Test("counts the vote of a node whose ACL denies reading locks, and reports it as unseen")
        func unseen() async throws {
            try await withRedisFleet(3) { fleet in
                for server in fleet.servers {
                    try await server.perform("SET", "x", "first-holder-value", "PX", "60000")
                    try await server.perform(
                        "ACL", "SETUSER", "clients", "on", ">s3cret", "~*", "+get", "+set", "+del", "+pttl", "+pexpire", "+time", "+info",
                        "+@scripting", "+client|setname")
                }
                // Only the third node allows reading locks. SCAN alone is not enough.
                try await fleet[1].perform("ACL", "SETUSER", "clients", "+scan")
                try await fleet[2].perform("ACL", "SETUSER", "clients", "+scan", "+getrange")
                let program = Program(trusting: fleet.servers.map { "redis://clients:s3cret@127.0.0.1:\($0.port)" })
                let result = try await program("watch", "--json", "--count", "2", "--interval", "200ms")
                let all = try lines(result.output)
                #expect(all.filter { $0.event == "unseen" }.compactMap(\.node) == [fleet.urls[0], fleet.urls[1]], "\(result)")
                #expect(result.output.contains("'scan'") && result.output.contains("'getrange'"), "\(result)")
                // The two unseen nodes could hold the lock, so it does not count as held.
                #expect(all.last?.voting == 3 && all.last?.held == 0 && !result.output.contains("unfit"), "\(result)")
                #expect(try await program("status").status == 0)
            }
        }

        @Test(
            "on a terminal draws a screen, obeys keys, and leaves the terminal as it was",
            .enabled(if: Machine.hasTerminals, "needs script(1) of util-linux"))
        func terminal() async throws {
            try await withRedisFleet(3) { fleet in
                for server in fleet.servers { try await server.perform("SET", "orders/42", "first-holder-value", "PX", "60000") }
                var program = Program(trusting: fleet.urls)
                program.variables.merge(["TERM": "xterm", "NO_COLOR": "1"]) { $1 }
                // script(1) gives it a terminal; the modes before and after are compared.
                let inner = "stty -g; \(Program.path) watch --interval 200ms; echo status $?; stty -g"
                let screen = EventLog()
                defer { screen.remove() }
                program.variables["SCREEN"] = screen.path
                let result = try await program.shell(
                    """
                    await() { i=0; until grep -q "$1" "$SCREEN" || [ $((i += 1)) -gt 600 ]; do sleep 0.05; done; }
                    { await orders/42; printf s; await 'sort: name'; printf q; await 'status 0'; } |
                        script -qfec '\(inner)' /dev/null >"$SCREEN"
                    cat "$SCREEN"
                    """)
                let lines = result.output.split(whereSeparator: \.isNewline).map(String.init)
                #expect(result.output.contains("orders/42") && result.output.contains("sort: name"), "\(result.output)")
                #expect(result.output.contains("status 0"))
                #expect(lines.count > 2 && lines.first == lines.last, "\(lines.first ?? "") \(lines.last ?? "")")
                #expect(!result.output.contains("\u{1B}[31m") && !result.output.contains("\u{1B}[33m"), "NO_COLOR")
                let entered = result.output.range(of: "\u{1B}[?1049h")
                let left = result.output.range(of: "\u{1B}[?1049l")
                #expect(entered != nil && left != nil)
            }
        }
    }
}
