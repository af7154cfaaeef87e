import Foundation
import RedisServers
import TestSupport
import Testing

@testable import RedlockCLI

extension EndToEnd {
    @Suite("redlock run", .takesTurns, .timeLimit(.minutes(3)))
    struct RunCommandTests {
        @Test("passes on the exit status and output of its command, and releases the lock")
        func statusAndOutput() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let result = try await program("run", "x", "--", "sh", "-c", "echo out; echo err >&2; exit 42")
                #expect(result.status == 42 && result.output == "out\n" && result.errors == "err\n")
                #expect(try await program("run", "x", "--try", "--", "sh", "-c", "kill -KILL $$").status == 137)
                #expect(try await program("run", "x", "--try", "--", "true").status == 0)
                for index in 0..<3 { #expect(try await fleet[index].cli("EXISTS", "x") == "0") }
            }
        }

        @Test("runs its command where there is no /proc", .enabled(if: Machine.canHideProc, "needs unshare(1), and the right to use it"))
        func withoutProc() async throws {
            try await withRedisServer { server in
                let job = "sh -c 'ls /proc; echo $REDLOCK_RESOURCE; exit 42'"
                let result = try await Program(trusting: [server.url]).shell("\(Machine.withoutProc) \(Program.path) run x -- \(job)")
                #expect(result.status == 42 && result.output == "x\n", "\(result)")
            }
        }

        @Test("passes the resource and an increasing fencing token to its command")
        func environment() async throws {
            try await withRedisFleet(3) { fleet in
                var program = Program(trusting: fleet.urls)
                program.variables.merge(["REDLOCK_FENCING_TOKEN": "of an outer lock", "KEPT": "kept"]) { $1 }
                let print = "echo \"$REDLOCK_RESOURCE|${REDLOCK_FENCING_TOKEN-none}|$KEPT\""
                func run(_ options: String...) async throws -> [String] {
                    let result = try await program.start(["run", "a b/ü"] + options + ["--", "sh", "-c", print]).end
                    return result.output.dropLast().split(separator: "|").map(String.init)
                }
                let first = try await run()
                let second = try await run()
                #expect(first[0] == "a b/ü" && first[2] == "kept")
                #expect(try #require(UInt64(second[1])) > #require(UInt64(first[1])))
                #expect(try await run("--no-fencing")[1] == "none")
            }
        }

        @Test("hides the nodes and passwords from its command, unless --pass-nodes is given")
        func secrets() async throws {
            let file = EventLog()
            defer { file.remove() }
            try await withRedisFleet(1) { fleet in
                let url = fleet.urls[0]
                try "nodes: [{url: \"\(url)\", password-env: SECRET}]\n".write(toFile: file.path, atomically: true, encoding: .utf8)
                try await fleet[0].perform("CONFIG", "SET", "requirepass", "s3cret")
                var program = Program(trusting: [url])
                program.variables.merge(["SECRET": "s3cret", "REDLOCK_CONFIG": "/dev/null", "KEPT": "kept"]) { $1 }
                let print = "echo \"${REDLOCK_NODES-none} ${REDLOCK_CONFIG-none} ${SECRET-none} $KEPT\""
                let hidden = try await program("run", "x", "--config", file.path, "--", "sh", "-c", print)
                #expect(hidden.output == "none none none kept\n", "\(hidden)")
                let nested = try await program("run", "x", "--config", file.path, "--", Program.path, "status")
                #expect(nested.status == 64 && nested.errors.contains("--pass-nodes"), "\(nested)")
                let passed = try await program(
                    "run", "x", "--config", file.path, "--pass-nodes", "--", "sh", "-c", print)
                #expect(passed.output == "\(url) /dev/null s3cret kept\n", "\(passed)")
            }
        }

        @Test("passes on arguments byte for byte")
        func inheritance() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                // A shell writes the byte that no Swift string can hold.
                let script = "exec \"$0\" run x -- printf %s \"$(printf 'a\\377b')\""
                let bytes = try await program(
                    "run", "y", "--pass-nodes", "--", "sh", "-c", "{ \(script); } | od -An -tx1", Program.path)
                #expect(bytes.output.filter { $0 != " " } == "61ff62\n", "\(bytes)")
            }
        }

        @Test(
            "runs a command whose name is not UTF-8, and passes on descriptors and signal handling as a shell does",
            .enabled(if: Machine.hasProc, "needs /proc"))
        func inheritedState() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                // The name of the command need not be UTF-8 either.
                let file = "d=$(mktemp -d); f=$d/$(printf 'a\\377'); echo 'echo ran' >\"$f\"; chmod +x \"$f\""
                let odd = try await program.shell("\(file); \(Program.path) run x -- \"$f\"; rm -r \"$d\"")
                #expect(odd.output == "ran\n", "\(odd)")
                // The command gets the same as from a shell: the same descriptors, normal signal handling, and
                // systemd's sockets. The C library has signals of its own from 32 on.
                let state = "ls /proc/self/fd; grep Sig[IB] /proc/self/status | grep -o .......$; echo $((LISTEN_PID - $$)) $LISTEN_PIDFDID"
                let run = "export LISTEN_PIDFDID=7; exec \(Program.path) run x -- sh -c '\(state)'"
                let both = try await program.shell("export LISTEN_PID=$$; \(state); \(run)")
                let lines = both.output.split(separator: "\n")
                #expect(lines.count >= 10 && lines.prefix(lines.count / 2) == lines.suffix(lines.count / 2), "\(both.output)")
            }
        }

        @Test("shares a lock, hands out permits by number, and holds several locks")
        func lockTypes() async throws {
            try await withRedisFleet(3) { fleet async throws in
                let program = Program(trusting: fleet.urls)
                /// The output of a script that runs under the outer lock, and may start further `redlock run` commands.
                func inside(_ outer: String..., script: String) async throws -> String {
                    let run = ["run", "--try", "--pass-nodes"] + outer + ["--", "sh", "-c", script, Program.path]
                    return try await program.start(run).end.output
                }
                let both = "\"$0\" run -n x --shared -- echo both; \"$0\" run -n x -- echo never; echo $?"
                #expect(try await inside("x", "--shared", script: both) == "both\n75\n")
                #expect(try await inside("b", "a", script: "\"$0\" run -n a -- echo never; echo $?") == "75\n")
                let slots = "echo $REDLOCK_SLOT; \"$0\" run -n x --permits 2 -- sh -c 'echo $REDLOCK_SLOT'"
                #expect(try await ["0\n1\n", "1\n0\n"].contains(inside("x", "--permits", "2", script: slots)))
            }
        }

        @Test("--at-least keeps the lock for that long, and no longer")
        func atLeast() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                func run(_ arguments: String...) async throws -> Int32 {
                    try await program.start(["run"] + arguments + ["--", "true"]).end.status
                }
                let long = [try await run("x", "--at-least", "50s"), try await run("x", "--try")]
                #expect(long == [0, 75])
                let short = [try await run("y", "--ttl", "55s", "--at-least", "300ms"), try await run("y", "--wait", "45s")]
                #expect(short == [0, 0])
            }
        }

        @Test("reports the holder of a contended lock unless --quiet is given, and exits with the status of --on-held")
        func held() async throws {
            try await withRedisFleet(3) { fleet in
                func hold(_ command: String...) async throws {
                    for server in fleet.servers { try await server.perform(command) }
                }
                let value = "5ac01d2e84b7c9a5501f2e3d4c5b63fa nightly@web-3:4711"
                try await hold("SET", "x", value, "PX", "60000")
                try await hold("SET", "endless", value)
                try await hold("HSET", "hash", "field", "value")
                let program = Program(trusting: fleet.urls)
                func run(_ arguments: String...) async throws -> Program.Result {
                    try await program.start(["run"] + arguments + ["--", "echo", "never"]).end
                }
                let tried = try await run("x", "--try")
                #expect(tried.status == 75 && tried.output.isEmpty)
                #expect(tried.errors == "redlock: the lock on x is held by nightly@web-3:4711\n")

                let quiet = try await run("x", "-nq", "-E", "7")
                #expect(quiet.status == 7 && quiet.output.isEmpty && quiet.errors.isEmpty, "\(quiet)")
                let waited = try await run("free", "x", "-w", "2.5")
                #expect(waited.status == 75)
                #expect(waited.errors == "redlock: the lock on x is held by nightly@web-3:4711; --wait 2.5s has timed out\n")
                let remedy = "lock another name, or set a key prefix in all clients\n"
                let endless = try await run("endless", "-n")
                #expect(endless.errors.hasSuffix("never expires, so another program wrote it, and may still use it; \(remedy)"))
                #expect(try await run("hash", "-n").errors.contains("a key of another type"))
                // The key may be another library's lock, so nobody must be advised to delete it.
                let foreign = try await run("endless", "-nq")
                #expect(foreign.status == 75 && foreign.errors.contains("is the key of another program"), "\(foreign)")
                #expect(foreign.errors.hasSuffix("that program may still use it, so \(remedy)"), "\(foreign)")

                var named = program
                named.variables["REDLOCK_HOLDER_NAME"] = "patient"
                let patient = try named.start(["run", "x", "--wait", "forever", "--", "true"])
                try await eventually("it waits") { try await fleet[0].cli("ZRANGE", "redlock.line:x", "0", "-1").contains("patient") }
                try await hold("DEL", "x")
                #expect(await patient.end.status == 0)
            }
        }

        @Test("--at-most terminates the command, and the default ttl is limited by --max-ttl")
        func limits() async throws {
            try await withRedisFleet(1) { fleet in
                let program = Program(trusting: fleet.urls)
                let ended = try await program("run", "x", "--at-most", "300ms", "--", "sleep", "60")
                #expect(ended.status == 70 && ended.errors.contains("as --at-most allows; the command gets SIGTERM"), "\(ended)")
                #expect(try await fleet[0].cli("EXISTS", "x") == "0")
                #expect(try await program("run", "x", "--max-ttl", "3s", "--", "true").status == 0)
            }
        }

        @Test("exits with 75 without a quorum, and gives each node's reason")
        func unreachable() async throws {
            try await withRedisFleet(3) { fleet in
                await fleet[0].kill()
                fleet[2].pause()
                let result = try await Program(trusting: fleet.urls)("run", "x", "--wait", "2s", "--", "echo", "never")
                #expect(result.status == 75 && result.output.isEmpty)
                #expect(result.errors.contains("cannot lock") && result.errors.contains("127.0.0.1:\(fleet[0].port)"), "\(result.errors)")
                #expect(result.errors.split(separator: "\n").allSatisfy { $0.hasPrefix("redlock: ") })
            }
        }

        @Test("with --try, it can wait for nodes, but never for a holder")
        func waitsForNodes() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                for index in 0..<2 { fleet[index].pause() }
                #expect(try await program("run", "x", "--try", "--wait-for-nodes", "0s", "--", "true").status == 75)
                let patient = try program.start(["run", "x", "--try", "--wait-for-nodes", "50s", "--", "true"])
                try await Task.sleep(for: .seconds(1))
                for index in 0..<2 { fleet[index].resume() }
                #expect(await patient.end.status == 0)
                for server in fleet.servers { try await server.perform("SET", "x", "another", "PX", "60000") }
                let taken = try await program("run", "x", "--try", "--wait-for-nodes", "10m", "--", "true")
                #expect(taken.status == 75 && taken.errors.contains("is held by"), "\(taken)")
            }
        }

        @Test("exits with 127 for a missing command and 126 for one that is not executable, before acquiring the lock")
        func notFound() async throws {
            // The lookup fails before this node is contacted.
            #expect(try await Program(nodes: [LoopbackServer.refusing])("run", "x", "--", "no-such-command").status == 127)
            let statuses = ["no-such-command", "/no/such/file", "/tmp", #filePath, ""].map { command in
                do throws(CommandFailure) { _ = try ProgramLookup.find(Array(command.utf8)) } catch { return error.status }
                return 0
            }
            #expect(statuses == [127, 127, 126, 126, 127])
        }

        @Test("runs a script without a shebang line with sh; a missing interpreter gives 127 and releases the lock")
        func scripts() async throws {
            let script = EventLog()
            defer { script.remove() }
            try await withRedisFleet(1) { fleet in
                let program = Program(trusting: fleet.urls)
                for (text, status) in [("echo \"$1\"; exit 5\n", 5), ("#!/no/such/interpreter\n", 127)] as [(String, Int32)] {
                    try text.write(toFile: script.path, atomically: true, encoding: .utf8)
                    chmod(script.path, 0o755)
                    #expect(try await program("run", "x", "--", script.path, "word").status == status)
                    #expect(try await fleet[0].cli("EXISTS", "x") == "0")
                }
            }
        }
    }
}
