import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite(
        "redlock run in a script on a terminal", .takesTurns, .timeLimit(.minutes(3)),
        .enabled(if: Machine.hasTerminals, "needs script(1) of util-linux"))
    struct RunInterruptTests {
        /// Runs a script that has `step` under a lock, and returns whether the script went on after it.
        ///
        /// The step first reads an answer from the terminal. `keys` are typed once it has called `ready`.
        private func scriptGoesOn(after step: String, keys: String = "") async throws -> Bool {
            let log = EventLog()
            let keyboard = EventLog()
            defer {
                log.remove()
                keyboard.remove()
            }
            mkfifo(keyboard.path, 0o600)
            let input = FileHandle(fileDescriptor: open(keyboard.path, O_RDWR), closeOnDealloc: true)
            return try await withRedisServer { server in
                var program = Program(trusting: [server.url])
                program.variables["SHELL"] = "/bin/sh"
                program.variables["PORT"] = "\(server.port)"
                program.variables["STEP"] = "read answer; ready() { echo $answer >>\(log.path); }; \(step)"
                program.variables["CALLER"] = "trap 'exit 9' INT; '\(Program.path)' run x -- sh -c \"$STEP\"; exit 0"
                let terminal = try program.start(["-c", "exec script -qfec \"$CALLER\" /dev/null <\(keyboard.path)"], "/bin/sh")
                defer { terminal.signal(SIGKILL) }
                try input.write(contentsOf: Array("yes\n".utf8))
                try await log.wait(for: "yes")
                try input.write(contentsOf: Array(keys.utf8))
                let end = await terminal.end
                #expect([0, 9].contains(end.status) && !end.output.contains("SIGKILL"), "\(end)")
                #expect(try await server.cli("EXISTS", "x") == "0")
                return end.status == 0
            }
        }

        @Test(arguments: ["-", "exit 1", "exit 0", "kill 0"])
        func `the script gets Ctrl-C, whatever the command does about it`(trap: String) async throws {
            #expect(try await !scriptGoesOn(after: "trap '\(trap)' INT; ready; while :; do sleep 0.1; done", keys: "\u{3}"))
        }

        @Test(arguments: [0, 1])
        func `a command that works on after Ctrl-C has dealt with it, unless it fails`(status: Int) async throws {
            let step = "trap 'sleep 4; exit \(status)' INT; ready; while :; do sleep 0.1; done"
            #expect(try await scriptGoesOn(after: step, keys: "\u{3}") == (status == 0))
        }

        @Test func `a slow release does not pass for work after Ctrl-C`() async throws {
            let step = "trap 'redis-cli -p $PORT CLIENT PAUSE 4000; exit 0' INT; ready; while :; do sleep 0.1; done"
            #expect(try await !scriptGoesOn(after: step, keys: "\u{3}"))
        }

        @Test(arguments: ["exit 130", "exec timeout -s INT 0.1 sleep 60", "trap exit INT; kill -INT $PPID; while :; do sleep 0.1; done"])
        func `neither an exit status nor a program's signal passes for Ctrl-C`(step: String) async throws {
            #expect(try await scriptGoesOn(after: "ready; \(step)"))
        }
    }
}
