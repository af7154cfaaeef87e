import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// What must go on working on a terminal. `RunTerminalMatrixTests` checks what must never happen there.
    @Suite(
        "redlock run under a shell with job control", .takesTurns, .timeLimit(.minutes(3)),
        .enabled(if: Machine.hasTerminals, "needs script(1) of util-linux"))
    struct RunJobControlTests {
        private let noteRun = InteractiveShell.noteRun

        private func typing(_ line: String, files: [String: String], _ body: (InteractiveShell) async throws -> Void) async throws {
            try await withRedisServer { server in
                try await InteractiveShell.with(Program(trusting: [server.url]), files: files) { shell in
                    try shell.type(line + "\n")
                    try await body(shell)
                }
            }
        }

        @Test(arguments: ["", "./redlock run y --pass-nodes --"])
        func `fg resumes the steps that Ctrl-Z has stopped`(outer: String) async throws {
            let step = "echo $$ >step; until [ -f over ]; do sleep 0.05; done; echo done >log"
            try await typing("\(outer) ./redlock run x -- bash -c 'timeout 99 bash work; true'", files: ["work": step]) { shell in
                let step = try await shell.pid(in: "step")
                try shell.type("\u{1A}")
                try await shell.wait(for: "Stopped", in: "screen")
                #expect(try await ProcessTable.descendants(of: shell.pid(in: "shell"))[step] == "T")
                try shell.create("over")
                try shell.type("fg; echo $? >status\n")
                try await shell.wait(for: "\n", in: "status")
                #expect(shell["status"] == "0\n" && shell["log"] == "done\n")
            }
        }

        /// The job's output does not fit into the pipe, so the run cannot end while the pager is stopped.
        @Test(arguments: ["", "./redlock run y --pass-nodes --"])
        func `a pager and a command that asks take turns at the terminal`(outer: String) async throws {
            let files = [
                "job": "read -r first </dev/tty; seq 100000; read -r second </dev/tty; echo $first $second >log",
                "pager": "read -r line; echo paging >turn; read -r key </dev/tty; echo $key >key; cat >/dev/null",
            ]
            try await typing("\(outer) ./redlock run x -- sh job | sh pager\none", files: files) { shell in
                try await shell.wait(for: "paging", in: "turn")
                try shell.type("two\n")
                try await shell.wait(for: "two", in: "key")
                try shell.type("three\n")
                try await shell.wait(for: "\n", in: "log")
                #expect(shell["log"] == "one three\n")
            }
        }

        /// Bash sends no SIGCONT with `fg`, because `redlock` is running.
        @Test func `a pager that was stopped in the background works after fg`() async throws {
            let files = ["pager": "echo $$ >pagers; read -r key </dev/tty; echo $key >key; cat >/dev/null"]
            let job = "\(noteRun); until [ -f over ]; do sleep 0.05; done; seq 100000"
            try await typing("./redlock run x -- sh -c '\(job)' | (until [ -s run ]; do sleep 0.05; done; exec sh pager) &", files: files) {
                shell in
                let pager = try await shell.pid(in: "pagers")
                let session = try await shell.pid(in: "shell")
                try await eventually("the pager's stop") { try ProcessTable.descendants(of: session)[pager] == "T" }
                try shell.type("fg\n")
                try await eventually("the pager's return") { try ProcessTable.descendants(of: session)[pager] != "T" }
                try shell.create("over")
                try shell.type("one\n")
                try await shell.wait(for: "one", in: "key")
            }
        }

        @Test(arguments: [false, true])
        func `the command of a killed run gets a grace only if the run was not suspended`(isSuspended: Bool) async throws {
            let job = "trap '' HUP; trap 'sleep 0.5; echo tidied >log; exit' TERM; \(noteRun); echo $$ >script; sleep 99 & wait"
            try await typing("./redlock run x -- bash job", files: ["job": job]) { shell in
                let script = try await shell.pid(in: "script")
                try shell.type("\u{1A}")
                try await shell.wait(for: "Stopped", in: "screen")
                if !isSuspended {
                    try shell.type("bg\n")
                    let session = try await shell.pid(in: "shell")
                    try await eventually("the script's return") { try ProcessTable.descendants(of: session)[script] != "T" }
                }
                kill(try await shell.pid(in: "run"), SIGKILL)
                try await eventually("the end of the command") { try !ProcessTable.hasGroup(script) }
                #expect(shell["log"] == (isSuspended ? "" : "tidied\n"))
            }
        }

        @Test func `a step ends at a hang-up that only its script gets, and catches`() async throws {
            let job = "trap 'exit 1' HUP; \(noteRun); timeout 99 sh -c 'echo $$ >step; exec sleep 99' & wait"
            try await typing("exec sh -c './redlock run x -- bash job; true'", files: ["job": job]) { shell in
                let step = try await shell.pid(in: "step")
                let run = try await shell.pid(in: "run")
                shell.hangUp()
                try await eventually("the end of the run") { try ProcessTable.alive(among: [run]).isEmpty }
                #expect(try ProcessTable.alive(among: [step]).isEmpty)
            }
        }

        /// The background job finishes only if it is left alone.
        private static let background = "echo $$ >left; until [ -f over ]; do sleep 0.05; done; echo done >log"

        @Test(arguments: [0, 1])
        func `after a hang-up that the caller ignores, a command's background job goes on if it succeeds`(status: Int) async throws {
            let job = "read -r go; \(noteRun); sh background & while [ -t 0 ]; do sleep 0.05; done; exit \(status)"
            let line = #"exec sh -c "trap '' HUP; ./redlock run x -- bash job 2>errors; true""#
            try await typing(line, files: ["job": job, "background": Self.background]) { shell in
                try shell.type("go\n")
                let left = try await shell.pid(in: "left")
                let run = try await shell.pid(in: "run")
                shell.hangUp()
                if status == 0 {
                    try await shell.wait(for: "keeping the lock", in: "errors")
                    try shell.create("over")
                }
                try await eventually("the end of the run") { try ProcessTable.alive(among: [run, left]).isEmpty }
                #expect(shell["log"] == (status == 0 ? "done\n" : ""))
            }
        }

        @Test func `a command's background job goes on if it succeeds after SIGQUIT`() async throws {
            let files = ["job": "read -r go; trap 'exit 0' QUIT; sh background & wait", "background": Self.background]
            try await typing("./redlock run x -- bash job; echo $? >status\ngo", files: files) { shell in
                _ = try await shell.pid(in: "left")
                try shell.type("\u{1C}")
                try await shell.wait(for: "keeping the lock", in: "screen")
                try shell.create("over")
                try await shell.wait(for: "\n", in: "status")
                #expect(shell["status"] == "0\n" && shell["log"] == "done\n")
            }
        }

        @Test func `Ctrl-C ends the wait for a background job, and that job`() async throws {
            try await typing("./redlock run x -- sh -c 'sh background &'", files: ["background": Self.background]) { shell in
                let left = try await shell.pid(in: "left")
                try await shell.wait(for: "keeping the lock", in: "screen")
                try shell.type("\u{3}")
                try await eventually("the end of the job") { try ProcessTable.alive(among: [left]).isEmpty }
            }
        }

        @Test func `a background job that asks after the command's exit gets an error, and harms no other job`() async throws {
            let job = "sh background & (until [ -f ask ]; do sleep 0.05; done; read -r answer </dev/tty || touch over) &"
            try await typing("./redlock run x -- sh job; echo $? >status", files: ["job": job, "background": Self.background]) { shell in
                try await shell.wait(for: "keeping the lock", in: "screen")
                try shell.create("ask")
                try await shell.wait(for: "0\n", in: "status")
                #expect(shell["log"] == "done\n")
            }
        }

        @Test func `a stopped job that the command has left does not keep the lock`() async throws {
            let files = ["job": "set -m; sh -c 'kill -STOP $$; sleep 99' & wait $!; disown; exit 0"]
            try await typing("./redlock run x -- bash job; echo $? >status", files: files) { shell in
                try await shell.wait(for: "0\n", in: "status")
                try await shell.wait(for: "sending SIGHUP", in: "screen")
            }
        }

        @Test func `the daemon of a nested run lives on after Ctrl-C`() async throws {
            let files = ["job": "setsid -f sh daemon; sleep 1; echo $$ >script; exec sleep 99", "daemon": "echo $$ >left; exec sleep 99"]
            let line = "./redlock run x --pass-nodes -- sh -c '\(noteRun); exec ./redlock run y -- sh job'"
            try await typing(line, files: files) { shell in
                _ = try await shell.pid(in: "script")
                let (daemon, outer) = (try await shell.pid(in: "left"), try await shell.pid(in: "run"))
                try shell.type("\u{3}")
                try await eventually("the end of the run") { try ProcessTable.alive(among: [outer]).isEmpty }
                #expect(try ProcessTable.alive(among: [daemon]) == [daemon])
                kill(daemon, SIGKILL)
            }
        }

        /// Ctrl-C reaches the shell itself, or its foreground job. The nohup job has a step of its own, which does not ignore SIGHUP.
        @Test(arguments: ["echo $$ >front", "sh -c 'echo $$ >front; exec sleep 99'"], [false, true])
        func `the nohup job of a locked shell lives on, and the end of its other jobs is announced`(front: String, hasOtherJob: Bool)
            async throws
        {
            let files = ["profile": "PS1='locked> '", "server": "timeout 99 sh -c 'echo $$ >worker; exec sleep 99'; true"]
            try await typing("./redlock run x -- bash --rcfile profile; echo $? >status", files: files) { shell in
                try await shell.wait(for: "locked> ", in: "screen")
                if hasOtherJob { try shell.type("sleep 99 & echo $! >other\n") }
                try shell.type("nohup sh server >/dev/null 2>&1 &\n")
                let worker = try await shell.pid(in: "worker")
                try shell.type(front + "\n")
                _ = try await shell.pid(in: "front")
                // Readline overlooks a signal that arrives between its prompt and its first read, so Ctrl-C may have to be repeated.
                var repeatAt = ContinuousClock.now
                try await eventually("a prompt after Ctrl-C") {
                    if shell["screen"].contains(#/(?s)\^C.*locked> /#) { return true }
                    if .now >= repeatAt {
                        try shell.type("\u{3}")
                        repeatAt = .now + .seconds(10)
                    }
                    return false
                }
                try shell.type("exit\n")
                try await shell.wait(for: "\n", in: "status")
                #expect(shell["status"] == "130\n")
                let others = hasOtherJob ? [try await shell.pid(in: "other")] : []
                #expect(try ProcessTable.alive(among: others + [worker]) == [worker])
                #expect(shell["screen"].ranges(of: "terminating the programs that the command has left").count == others.count)
            }
        }

        @Test func `the nohup job of a locked shell lives on if redlock is killed after Ctrl-C`() async throws {
            let files = ["profile": "PS1='locked> '; \(noteRun)", "server": "echo $$ >servers; exec sleep 99"]
            try await typing("./redlock run x --grace 100ms -- bash --rcfile profile", files: files) { shell in
                try await shell.wait(for: "locked> ", in: "screen")
                try shell.type("nohup sh server >/dev/null 2>&1 & sleep 99 & disown; echo $! >other\n")
                let server = try await shell.pid(in: "servers")
                let other = try await shell.pid(in: "other")
                try shell.type("\u{3}")
                try await eventually("a prompt after Ctrl-C") { shell["screen"].contains(#/(?s)\^C.*locked> /#) }
                try await Task.sleep(for: .seconds(1))
                kill(try await shell.pid(in: "run"), SIGKILL)
                try await eventually("the end of the other job") { try ProcessTable.alive(among: [other]).isEmpty }
                #expect(try ProcessTable.alive(among: [server]) == [server])
            }
        }

        /// `timeout`, and Debian's `sh` with `set -m`, ignore some of the signals that an interactive shell ignores.
        @Test(
            arguments: ["bash", "sh", "timeout --foreground 99 bash"],
            ["trap '' HUP; set -m; sh step & wait", "trap 'exit 1' QUIT; set -m; nohup sh step >/dev/null 2>&1 & wait"])
        func `a step that ignores SIGHUP ends when its script exits after Ctrl-C`(command: String, job: String) async throws {
            let waitForTerminal = "until ps -o stat= -p $$ | grep -qF +; do sleep 0.05; done"
            let files = ["job": "trap 'exit 1' INT; \(waitForTerminal); \(job)", "step": "echo $$ >steps; exec sleep 99"]
            try await typing("sh -c 'echo $$ >run; exec ./redlock run x -- \(command) job'", files: files) { shell in
                let step = try await shell.pid(in: "steps")
                let run = try await shell.pid(in: "run")
                try shell.type("\u{3}")
                try await eventually("the end of the run") { try ProcessTable.alive(among: [run]).isEmpty }
                #expect(try ProcessTable.alive(among: [step]).isEmpty)
            }
        }

        @Test func `a script's step that ignores SIGHUP ends if redlock is killed after Ctrl-C`() async throws {
            let job = "trap '' HUP; trap 'echo heard >log' INT; \(noteRun); read -r go; set -m; sh step & while :; do wait; done"
            let files = ["job": job, "step": "echo $$ >steps; exec sleep 99"]
            try await typing("./redlock run x --grace 100ms -- bash job\ngo", files: files) { shell in
                let step = try await shell.pid(in: "steps")
                try shell.type("\u{3}")
                try await shell.wait(for: "heard", in: "log")
                try await Task.sleep(for: .seconds(1))
                kill(try await shell.pid(in: "run"), SIGKILL)
                try await eventually("the end of the step") { try ProcessTable.alive(among: [step]).isEmpty }
            }
        }

        /// No signal ends these scripts, and in all but the first, the key reaches another group than the script's.
        @Test(arguments: [
            ("trap 'exit 1' QUIT; timeout 99 sh step & sh front", "\u{1C}"),
            ("set -m; sh step & sh front; sleep 99", "\u{3}"),
            ("trap 'exit 1' INT; timeout 99 sh step & ./redlock run y -- sh front", "\u{3}"),
            (#"timeout 99 sh step & ./redlock run y -- sh -c 'trap "exit 1" INT; sh front'; exit 1"#, "\u{3}"),
        ])
        func `a step ends when a key makes its script exit`(job: String, key: String) async throws {
            // The question makes sure that the script has the terminal.
            let files = ["job": "read -r go; \(job)", "step": "echo $$ >steps; exec sleep 99", "front": "echo $$ >fronts; exec sleep 99"]
            try await typing("sh -c 'echo $$ >run; exec ./redlock run x --pass-nodes -- bash job'\ngo", files: files) { shell in
                let step = try await shell.pid(in: "steps")
                let run = try await shell.pid(in: "run")
                _ = try await shell.pid(in: "fronts")
                try shell.type(key)
                try await eventually("the end of the run") { try ProcessTable.alive(among: [run]).isEmpty }
                #expect(try ProcessTable.alive(among: [step]).isEmpty)
            }
        }

        @Test(arguments: [false, true])
        func `the modes of a killed command are restored, unless the shell has taken the terminal`(isCallerKilled: Bool) async throws {
            let files = [
                "caller": "echo $$ >callers; ./redlock run x -- sh job; true",
                "job": "\(noteRun); stty tostop; echo $$ >script; exec sleep 99",
                "later": "stty tostop; kill -KILL $(cat script); while ps -o stat= -p $(cat run) | grep -qv Z; do sleep 0.05; done",
            ]
            try await typing("bash caller; bash later; stty -a >modes", files: files) { shell in
                _ = try await shell.pid(in: "script")
                if isCallerKilled {
                    kill(try await shell.pid(in: "callers"), SIGKILL)
                } else {
                    try "".write(to: shell.folder.appending(path: "later"), atomically: false, encoding: .utf8)
                    kill(try await shell.pid(in: "script"), SIGKILL)
                }
                try await shell.wait(for: "tostop", in: "modes")
                #expect(shell["modes"].contains("-tostop") == !isCallerKilled)
            }
        }

        /// The listener ignores SIGTERM, so the run would wait for it through the grace, which is longer than this test's patience.
        @Test func `the listener is no step, even after a signal that the command survives`() async throws {
            let job = "trap 'echo got >log' USR1; \(noteRun); while :; do sleep 0.05; done"
            try await typing("./redlock run x --max-ttl 200s --ttl 200s --grace 90s -- bash job", files: ["job": job]) { shell in
                let run = try await shell.pid(in: "run")
                kill(run, SIGUSR1)
                try await shell.wait(for: "got", in: "log")
                try await eventually("the end of the run", every: .milliseconds(500)) {
                    try shell.type("\u{3}")
                    return !ProcessTable.contains(run)
                }
            }
        }
    }
}
