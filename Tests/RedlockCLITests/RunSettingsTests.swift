import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Tests how settings, lock names and the form of the command affect `redlock run`.
    @Suite("redlock run with settings and arguments", .takesTurns, .timeLimit(.minutes(3)))
    struct RunSettingsTests {
        @Test("uses the shared client settings, which options override")
        func settings() async throws {
            try await withRedisFleet(3) { fleet in
                var program = Program(trusting: fleet.urls)
                // A wait includes the time to connect, so it must outlast a stall.
                program.variables.merge(
                    [
                        "REDLOCK_WAITING": "2s", "REDLOCK_HOLDER_NAME": "billing", "REDLOCK_FENCING": "false",
                        "REDLOCK_WAIT_FOR_RELEASE": "false",
                    ]) { $1 }
                func inner(_ outer: String..., inner: String...) async throws -> Program.Result {
                    try await program.start(
                        ["run", "x", "--pass-nodes"] + outer + ["--", Program.path, "run", "x"] + inner + ["--", "echo", "never"]
                    ).end
                }
                let waited = try await inner()
                #expect(waited.status == 75 && waited.errors.contains("held by billing;"), "\(waited)")
                #expect(waited.errors.contains("it waited 2s, and --wait changes that"), "\(waited)")
                #expect(waited.errors.contains("this command was itself started under that lock"), "\(waited)")
                let named = try await inner("--name", "nightly", inner: "--wait", "3s")
                #expect(named.errors.contains("held by nightly;") && named.errors.contains("--wait 3s has timed out"), "\(named)")
                #expect(try await program("run", "x", "--", "sh", "-c", "echo ${REDLOCK_FENCING_TOKEN-none}").output == "none\n")
                for server in fleet.servers { #expect(try await server.cli("EXISTS", "x") == "0") }
            }
        }

        @Test("a nested run that waits for its parent's lock reports that")
        func nested() async throws {
            let errors = EventLog()
            defer { errors.remove() }
            try await withRedisFleet(3) { fleet in
                let inner = "exec \"$0\" run x --wait 60s -- true 2>>\(errors.path)"
                let outer = try Program(trusting: fleet.urls).start([
                    "run", "x", "--pass-nodes", "--name", "outer", "--", "sh", "-c", inner, Program.path,
                ])
                try await eventually("an explanation") { !errors.lines.isEmpty }
                let words = "redlock: still waiting: the lock on x is held by outer; this command was itself"
                #expect(errors.lines.first?.hasPrefix(words) == true, "\(errors.lines)")
                outer.signal(SIGTERM)
                #expect(await outer.end.status == 128 + SIGTERM)
            }
        }

        @Test("-- ends the options, so a lock may have any name")
        func names() async throws {
            try await withRedisFleet(1) { fleet in
                let program = Program(trusting: fleet.urls)
                let print = ["sh", "-c", "echo \"$REDLOCK_RESOURCE|$*\"", "sh", "a", "--", "b"]
                let odd = try await program.start(["run", "--", "--name", "-x", "--"] + print).end
                #expect(odd.output == "--name\n-x|a -- b\n", "\(odd)")
                #expect(try await program.start(["run", "x", "--"] + print).end.output == "x|a -- b\n")
            }
        }

        @Test("-c runs a line in a shell, as flock does")
        func line() async throws {
            try await withRedisFleet(1) { fleet in
                let program = Program(trusting: fleet.urls)
                let result = try await program("run", "-n", "x", "-c", "echo \"$REDLOCK_RESOURCE\" | tr x y; exit 3")
                #expect(result.status == 3 && result.output == "y\n", "\(result)")
                #expect(try await program("run", "x", "-c", "true", "--", "true").errors.contains("leave one of them out"))
            }
        }

        @Test("-c uses SHELL, and the help says so")
        func shell() async throws {
            try await withRedisFleet(1) { fleet in
                var program = Program(trusting: fleet.urls)
                program.variables["SHELL"] = "echo"
                let result = try await program("run", "x", "-c", "line")
                #expect(result.output == "-c line\n", "\(result)")
                #expect(try await Program.help(of: "redlock run").output.contains("$SHELL"))
            }
        }

        @Test("the line that is proposed for a missing command takes that lock when it is pasted")
        func proposedLine() async throws {
            try await withRedisFleet(1) { fleet in
                let program = Program(trusting: fleet.urls)
                for name in ["a;b", "$HOME and 'more'", "-x"] {
                    let refusal = try await program("run", "--", name, "--")
                    let line = try #require(refusal.errors.firstMatch(of: /as in: redlock (.*) make deploy\n/)).1
                    let pasted = try await program.shell("\(Program.path) \(line) printenv REDLOCK_RESOURCE")
                    #expect(pasted.output == name + "\n", "\(line): \(pasted)")
                }
            }
        }

        @Test("the command has the priority that redlock was given")
        func priority() async throws {
            try await withRedisFleet(1) { fleet in
                let result = try await Program(trusting: fleet.urls).shell("nice -n 5 nice; nice -n 5 \(Program.path) run x -- nice")
                let lines = result.output.split(separator: "\n")
                #expect(lines.count == 2 && lines.first == lines.last, "\(result)")
            }
        }
    }
}
