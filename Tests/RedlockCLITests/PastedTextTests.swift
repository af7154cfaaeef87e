import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Hands what the commands print to a real shell or to redis-cli, as an operator would.
    @Suite("Pasting what redlock prints", .takesTurns, .timeLimit(.minutes(5)))
    struct PastedTextTests {
        private static let token = "3fa94c01d2e84b7c9a5501f2e3d4c5b6"
        private static let longName = "imports/customer-7f3a9c1e-55d2-4b8e-9a10-3c6f0e2b7d44/2026-12-31/orders-and-refunds.csv"

        /// The first column of `redlock list`.
        private func listedNames(_ program: Program) async throws -> [String] {
            let rows = try await program("list").output.split(separator: "\n").dropFirst().dropLast()
            return try rows.map { try String(#require($0.firstMatch(of: /^(.*?) +held 1\/1/)).1) }
        }

        private func paste(_ arguments: String, _ program: Program) async throws -> Program.Result {
            try await program.start(["bash", "-c", "'\(Program.path)' \(arguments)"], "/usr/bin/env").end
        }

        @Test func `each listed name releases its own lock`() async throws {
            let names = [
                "a b", "a;b", "o'neil", "say \"x\"", "$HOME", "*", "[ab]", "{a,b}", "~", "#1", "reports#0", "=ls", "`true`", #"a\nb"#,
                "a\nb",
                "it's\t\\1", "\u{1B}7", "a\u{A0}b", "锁🔒", "'\u{301}", " ", "-x", Self.longName,
            ]
            try await withRedisServer { server in
                for name in names { try await server.perform("SET", name, Self.token, "PX", "600000") }
                let program = Program(trusting: [server.url])
                let words = try await listedNames(program)
                try #require(words.count == names.count && words.contains("reports#0"))
                for (word, name) in zip(words, names.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }) {
                    let result = try await paste("release --force --yes --json -- \(word)", program)
                    #expect(result["verdict"] == "released" && result["resource"] == name, "\(word): \(result)")
                }
            }
        }

        @Test(.enabled(if: Machine.hasTerminals, "needs script(1) of util-linux"))
        func `a narrow terminal shows a name whole`() async throws {
            try await withRedisServer { server in
                try await server.perform("SET", Self.longName, Self.token, "PX", "600000")
                let program = Program(trusting: [server.url])
                for command in ["list", "inspect \(Self.longName)"] {
                    let shown = try await program.shell(
                        "TERM=xterm script -qec \"stty cols 60 rows 24; '\(Program.path)' \(command)\" /dev/null")
                    #expect(shown.output.contains(Self.longName), "\(shown)")
                }
            }
        }

        @Test func `one long name widens no other line`() async throws {
            try await withRedisServer { server in
                let long = String(repeating: "k", count: 20_000)
                for name in ["a", long, "z"] { try await server.perform("SET", name, Self.token, "PX", "600000") }
                let lines = try await Program(trusting: [server.url])("list").output.split(separator: "\n")
                #expect(lines.map { $0.count > 60 } == [false, false, true, false, false])
                #expect(lines.count { $0.hasPrefix("\(long)  held 1/1") } == 1)
            }
        }

        @Test func `release does not call a lock free under the form in which it is shown`() async throws {
            try await withRedisServer { server in
                try await server.perform("SET", "a b\nc", Self.token, "PX", "600000")
                let program = Program(trusting: [server.url])
                for form in [#"$'a b\nc'"#, #"$a b\nc"#, #""a b\nc""#, "a…c"] {
                    let result = try await program("release", form, "--force", "--yes")
                    #expect(result.status == 75 && result.errors.hasSuffix(#"write its name as $'a b\nc'"# + "\n"), "\(result)")
                }
                #expect(try await program("release", "x…c", "--force", "--yes").status == 0)
                #expect(try await listedNames(program).count == 1)
            }
        }

        @Test(arguments: ["release -dash --force --yes", "inspect -x", "jobs -dash", "list -dash", "watch -dash"])
        func `a pasted name that begins with a dash is not taken for options`(line: String) async throws {
            let result = try await paste(line, Program())
            #expect(result.status == 64 && result.errors.contains("last, after --"), "\(result)")
        }

        @Test(arguments: [#"a\0b"#, #"a\0\255'`"#])
        func `a name that no argument can hold is found, and deleted with the proposed line`(luaName: String) async throws {
            try await withRedisServer { server in
                try await server.perform("EVAL", "redis.call('SET', \"\(luaName)\", '\(Self.token)', 'PX', 600000)", "0")
                try await server.perform("SET", "a", Self.token, "PX", "600000")
                let program = Program(trusting: [server.url])
                let word = try #require(try await listedNames(program).last)
                #expect(try await paste("inspect \(word)", program).output.contains("held by"))
                let refusal = try await paste("release \(word) --force --yes", program)
                #expect(refusal.status == 75, "\(refusal)")
                try await send(#require(refusal.errors.firstMatch(of: /`(DEL [^`]*)`/)).1, to: server)
                #expect(try await listedNames(program) == ["a"])
            }
        }

        @Test(arguments: ["o'neil[eu]:", #"say "x"\`é:"#, "a \u{301}b\u{D4E} c:"])
        func `the doctor's ACL line grants the keys under the prefix`(prefix: String) async throws {
            try await withRedisServer { server in
                try await server.perform("ACL", "SETUSER", "o'app", "on", ">secret", "+@all", "&*", "~other:*")
                var program = Program(trusting: [server.url.replacing("://", with: "://o%27app:secret@")])
                program.variables["REDLOCK_PREFIX"] = prefix
                let report = try await program("doctor")
                try await send(#require(report.output.firstMatch(of: /`(ACL SETUSER [^`]*)`/), "\(report)").1, to: server)
                let run = try await program("run", "orders", "--wait", "10s", "--", "true")
                #expect(run.status == 0, "\(run)")
            }
        }

        @Test func `names that Swift finds equal, or that end in a prefix mark, stay what they are`() async throws {
            try await withRedisServer { server in
                let program = Program(trusting: [server.url])
                let run = try await program("run", "\u{E9}", "e\u{301}", "--once-per=1h", "--", "false")
                #expect(run.status == 1, "\(run)")
                #expect(try await program("jobs", "--json")["counts.problems"] == 2)
                #expect(try await program("doctor", "--json").output.ranges(of: "\"é ").count == 2)
                #expect(try await program("run", "a\u{D4E}", "--permits=1", "--", "printenv", "REDLOCK_SLOT").output == "0\n")
            }
        }

        /// Types a line at the prompt of redis-cli.
        private func send(_ line: Substring, to server: RedisServer) async throws {
            let result = try await Program(variables: ["LINE": String(line)]).shell(
                #"printf '%s\n' "$LINE" | redis-cli -p \#(server.port)"#)
            try #require(["OK\n", "1\n"].contains(result.output), "\(line): \(result)")
        }
    }
}
