import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Steps in other process groups end with their script, and nothing else does.
    @Suite("redlock run and steps in other process groups", .takesTurns, .timeLimit(.minutes(3)))
    struct RunStepTests {
        /// Shell code that runs `$STEP` in a process group of its own, and waits for it. macOS has no `timeout`.
        private static let script = #"bash -c 'set -m; sh -c "$STEP" "$0" & wait' "$0" >/dev/null 2>&1; true"#
        private static let idle = Holder.started("while :; do sleep 0.01; done")

        /// Runs `body` with a server, and a program with `step` in `$STEP`. The step logs its pid, so `Holder.group` is the step's.
        private func withStep(_ step: String, _ body: (RedisServer, Program) async throws -> Void) async throws {
            try await withRedisServer { server in
                var program = Program(trusting: [server.url])
                program.variables["STEP"] = step
                try await body(server, program)
            }
        }

        @Test(arguments: [SIGTERM, SIGUSR1])
        func `the lock is held while a step cleans up after a forwarded signal`(number: Int32) async throws {
            try await withStep(#"trap 'sleep 0.3; echo tidied >>"$0"; exit' TERM; "# + Self.idle) { _, program in
                let holder = try await Holder(program, script: Self.script)
                defer { holder.remove() }
                let waiter = try holder.next(program)
                holder.process.signal(number)
                #expect(await holder.process.end.status == 128 + number)
                #expect(await waiter.end.status == 0)
                #expect(holder.log.lines.suffix(2) == ["tidied", "second"])
            }
        }

        @Test func `a step gets SIGTERM at the time limit, and SIGKILL before the next holder starts`() async throws {
            try await withStep(Holder.stubborn) { _, program in
                // A member of the script's group that stays only delays that SIGTERM.
                let script = "(trap '' TERM; exec sleep 60) & " + Self.script
                let holder = try await Holder(program, "--at-most=1500ms", "--grace=2500ms", script: script)
                defer { holder.remove() }
                #expect(try await holder.next(program).end.status == 0)
                #expect(await holder.process.end.status == 70)
                #expect(try holder.isGone)
                #expect(holder.log.lines.count { $0 == "TERM" } == 1 && holder.log.lines.last == "second")
            }
        }

        /// The caller's child leaves an orphan in a group of its own while the command runs.
        @Test(.enabled(if: Machine.hasProc, "needs Linux"), arguments: [false, true])
        func `a step ends although its script died first, and what our caller left to us lives on`(hasCallerChild: Bool) async throws {
            let log = EventLog()
            defer { log.remove() }
            let child =
                #"(until grep -qs started "$0"; do sleep 0.01; done; (set -m; sleep 60 & echo "other $!" >>"$0"); echo left >>"$0") &"#
            let run = #"exec '\#(Program.path)' run x -- sh -c "echo script \$\$ >>\"\$0\"; $SCRIPT" "$0""#
            try await withStep(Self.idle) { _, program in
                var program = program
                program.variables["SCRIPT"] = Self.script
                let caller = try program.start(
                    ["-c", "exec >/dev/null 2>&1; \(hasCallerChild ? child : "") \(run)", log.path], "/bin/bash")
                try await log.wait(for: hasCallerChild ? "left" : "started")
                let others = log.pids(labelled: "other")
                let step = try log.group
                defer { for pid in others + [step] { kill(-pid, SIGKILL) } }
                kill(try #require(log.pids(labelled: "script").first), SIGKILL)
                #expect(await caller.end.status == 128 + SIGKILL)
                #expect(try !ProcessTable.hasGroup(step))
                #expect(try ProcessTable.alive(among: others).count == (hasCallerChild ? 1 : 0))
            }
        }

        /// Each run's caller leaves it a child.
        @Test(.enabled(if: Machine.hasProc, "needs Linux"))
        func `a step that a nested run has left behind ends with the outer run`() async throws {
            let log = EventLog()
            defer { log.remove() }
            try await withStep(Self.idle) { _, program in
                var program = program
                let run = "true & exec '\(Program.path)' run"
                program.variables["INNER"] = #"\#(run) y -- bash -c 'set -m; nohup sh -c "$STEP" "$0" &' "$0""#
                program.variables["SCRIPT"] = #"sh -c "$INNER" "$0" >/dev/null 2>&1; echo left >>"$0"; exec sleep 99"#
                let outer = try program.start(["-c", #"\#(run) x --pass-nodes -- sh -c "$SCRIPT" "$0""#, log.path], "/bin/sh")
                try await log.wait(for: "started")
                try await log.wait(for: "left")
                let step = try log.group
                defer { kill(-step, SIGKILL) }
                outer.signal(SIGTERM)
                #expect(await outer.end.status == 128 + SIGTERM)
                #expect(try !ProcessTable.hasGroup(step))
            }
        }

        /// The guard survives SIGTERM, so the run would wait for it through the grace, which is longer than this test's patience.
        @Test(.enabled(if: Machine.hasProc, "needs Linux"))
        func `the guard is no step`() async throws {
            try await withStep(Self.idle) { _, program in
                let holder = try await Holder(program, "--max-ttl=200s", "--ttl=200s", "--grace=90s", script: Self.script)
                defer { holder.remove() }
                let run = holder.process.pid
                holder.process.signal(SIGTERM)
                try await eventually("the end of the run") { !ProcessTable.contains(run) }
                #expect(await holder.process.end.status == 128 + SIGTERM)
            }
        }

        @Test(arguments: [SIGTTIN, SIGTTOU])
        func `the terminal's signals do not stop redlock, even without a terminal`(number: Int32) async throws {
            try await withStep(Self.idle) { _, program in
                let holder = try await Holder(program, script: Self.script)
                defer { holder.remove() }
                let run = holder.process.pid
                defer { holder.process.signal(SIGKILL) }
                holder.process.signal(number)
                // SIGTERM would overtake a stop that is still pending.
                try await Task.sleep(for: .milliseconds(200))
                holder.process.signal(SIGTERM)
                try await eventually("the end of the run") { !ProcessTable.contains(run) }
                #expect(await holder.process.end.status == 128 + SIGTERM)
            }
        }

        @Test func `a step gets only SIGKILL if the lock is gone`() async throws {
            try await withStep(Holder.stubborn) { server, program in
                let holder = try await Holder(program, "--ttl=3s", "--on-lost=kill", script: Self.script)
                defer { holder.remove() }
                try await server.perform("DEL", "x")
                #expect(await holder.process.end.status == 70)
                #expect(try holder.isGone)
                #expect(!holder.log.lines.contains("TERM"))
            }
        }

        @Test(arguments: [false, true])
        func `a supervisor stops its own workers`(isBelowShell: Bool) async throws {
            let worker = #"trap 'echo TERM >>"$0"; exit' TERM; trap 'echo dismissed >>"$0"; exit' USR1; "# + Self.idle
            let dismissal = #"set +m; sleep 0.3; kill -USR1 \$!; wait; exit 3"#
            let supervisor = #"bash -c 'set -m; trap "\#(dismissal)" TERM; sh -c "$STEP" "$0" & wait' "$0""#
            try await withStep(worker) { _, program in
                let holder = try await Holder(program, "--grace=10s", script: isBelowShell ? "\(supervisor); true" : "exec \(supervisor)")
                defer { holder.remove() }
                holder.process.signal(SIGTERM)
                #expect(await holder.process.end.status == (isBelowShell ? 128 + SIGTERM : 3))
                #expect(holder.log.lines.suffix(2) == ["started", "dismissed"])
            }
        }

        @Test(.enabled(if: Machine.hasPython, "needs Python"))
        func `a daemon lives on if it has detached`() async throws {
            let setsid = #"python3 -c 'import os, sys; os.setsid(); os.execvp("sh", sys.argv[1:])'"#
            try await withStep(Self.idle) { _, program in
                let holder = try await Holder(
                    program, script: #"(\#(setsid) sh -c "$STEP" "$0" >/dev/null 2>&1 &); echo left >>"$0"; sleep 60"#)
                defer { holder.remove() }
                try await holder.log.wait(for: "left")
                holder.process.signal(SIGTERM)
                #expect(await holder.process.end.status == 128 + SIGTERM)
                #expect(try !holder.isGone)
            }
        }

        @Test(arguments: [("", 0), ("set -m; sleep 60 &", 1), ("(trap '' TERM; echo ready >>\"$0\"; exec sleep 60) &", 1)])
        func `one line says that the leftovers of a command that has exited are ended`(leftover: String, count: Int) async throws {
            let script = "trap 'exit 3' TERM; \(leftover) set +m; " + Self.idle
            try await withStep(script) { _, program in
                let holder = try await Holder(program, "--quiet", "--grace=300ms", script: #"exec bash -c "$STEP" "$0" 2>/dev/null"#)
                defer { holder.remove() }
                if leftover.contains("ready") { try await holder.log.wait(for: "ready") }
                holder.process.signal(SIGTERM)
                let end = await holder.process.end
                #expect(end.status == 3)
                #expect(end.errors.ranges(of: "terminating the programs that the command has left").count == count, "\(end)")
            }
        }

        @Test(arguments: [true, false])
        func `the command of a nested run ends within the outer grace`(isStubborn: Bool) async throws {
            try await withStep(isStubborn ? Holder.stubborn : Self.idle) { server, program in
                let script = #"'\#(Program.path)' run y --grace=10s -- sh -c "$STEP" "$0" >/dev/null 2>&1; true"#
                let holder = try await Holder(program, "--pass-nodes", "--grace", isStubborn ? "300ms" : "10s", script: script)
                defer { holder.remove() }
                holder.process.signal(SIGTERM)
                #expect(await holder.process.end.status == 128 + SIGTERM)
                #expect(try holder.isGone)
                // An inner run that was killed leaves its lock to expire.
                #expect(try await server.cli("EXISTS", "x", "y") == (isStubborn ? "1" : "0"))
            }
        }

        @Test(.enabled(if: Machine.canHideProc, "needs unshare(1), and the right to use it"))
        func `without /proc, the command's own group is ended`() async throws {
            let log = EventLog()
            defer { log.remove() }
            try await withStep(#"(trap '' TERM; \#(Holder.started("exec sleep 60"))) >/dev/null 2>&1 & wait"#) { _, program in
                let line = #"exec \#(Machine.withoutProc) '\#(Program.path)' run x --grace=100ms -- sh -c "$STEP" "$0""#
                let run = try program.start(["-c", line, log.path], "/bin/sh")
                try await log.wait(for: "started")
                run.signal(SIGTERM)
                #expect(await run.end.status == 128 + SIGTERM)
                #expect(try !ProcessTable.hasGroup(log.group))
            }
        }

        /// The script and its first step end by SIGTERM, while the second step keeps the run waiting. Strangers in the same session
        /// then get both numbers, and must survive the SIGKILL.
        @Test(.enabled(if: Machine.canChoosePids, "needs unshare(1), and the right to choose process IDs"))
        func `groups that reuse the numbers of the command and of a step get no signal`() async throws {
            let script = #"set -m; sleep 60 & first=$!; (trap '' TERM; echo $$ $first >>"$0"; exec sleep 60) & wait"#
            let driver = #"""
                '\#(Program.path)' run x --grace=1500ms -- bash -c "$STEP" "$0" & run=$!
                until read -r command step <"$0"; do sleep 0.01; done
                sleep 0.02 # Start times are counted in hundredths of a second.
                kill $run
                while kill -0 $command || kill -0 $step; do sleep 0.01; done
                set -m
                for pid in $command $step; do echo $((pid - 1)) >/proc/sys/kernel/ns_last_pid; sleep 60 & done
                wait $run
                for pid in $command $step; do kill -USR1 $pid; wait $pid; echo $?; done
                """#
            let log = EventLog()
            defer { log.remove() }
            try await withStep(script) { _, program in
                let end = try await program.start(["-c", #"exec \#(Machine.withOwnPids) bash -c "$0" "$1""#, driver, log.path], "/bin/sh")
                    .end
                #expect(end.output == String(repeating: "\(128 + SIGUSR1)\n", count: 2), "\(end)")
            }
        }
    }
}
