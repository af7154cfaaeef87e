import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// How the guard ends a command, and how it ends itself. `RunSupervisorMatrixTests` checks that no step escapes it.
    @Suite("The guard of redlock run", .takesTurns, .timeLimit(.minutes(3)))
    struct RunGuardTests {
        private static let idle = "echo $$ >steps; while :; do sleep 0.02; done"

        /// Runs `job` with a grace that outlasts the test, and calls `body` once the script `step` has started.
        private func running(_ job: String, step: String, _ body: (SupervisedRun, pid_t) async throws -> Void) async throws {
            try await withRedisServer { server in
                let line = "exec ./redlock run x --max-ttl 200s --ttl 200s --grace 90s -- bash job"
                try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: ["job": job, "step": step]) { run in
                    let step = try await run.pid(in: "steps")
                    defer { if (try? ProcessTable.hasGroup(step)) == true { kill(-step, SIGKILL) } }
                    try await body(run, step)
                }
            }
        }

        /// The script survives SIGINT. At the guard's SIGTERM it takes its time, as a supervisor does with its workers.
        @Test func `a step gets SIGTERM once, after the command has ended`() async throws {
            let job = """
                trap 'echo asked >>log' INT; trap 'sleep 0.3; echo supervised >>log; exit' TERM
                set -m; bash step & set +m
                while :; do sleep 0.02; done
                """
            let step = "trap 'echo TERM >>log; sleep 0.3 && echo tidied >>log; exit' TERM; " + Self.idle
            try await running(job, step: step) { run, step in
                run.signal(SIGINT)
                try await run.wait(in: "log")
                run.signal(SIGKILL)
                try await eventually("the end of the step") { try !ProcessTable.hasGroup(step) }
                #expect(run["log"] == ["asked", "supervised", "TERM", "tidied"])
            }
        }

        @Test func `a step that is cleaning up gets no second SIGTERM`() async throws {
            let step = "trap 'echo TERM >>log' TERM; trap 'echo tidied >>log; exit' USR1; " + Self.idle
            try await running("set -m; bash step & wait", step: step) { run, step in
                run.signal(SIGTERM)
                try await run.wait(in: "log")
                try await eventually("an idle redlock") { try ProcessTable.descendants(of: getpid())[run.process.pid] == "S" }
                run.signal(SIGKILL)
                try await Task.sleep(for: .milliseconds(500))
                kill(step, SIGUSR1)
                try await eventually("the end of the step") { try !ProcessTable.hasGroup(step) }
                #expect(run["log"] == ["TERM", "tidied"])
            }
        }

        @Test func `a stopped guard ends with the run`() async throws {
            try await running("trap 'exit 3' USR1; . ./step", step: Self.idle) { run, _ in
                let commandGuard = try await run.commandGuard()
                kill(commandGuard, SIGSTOP)
                run.signal(SIGUSR1)
                #expect(await run.process.waitUntilGone(seconds: 60))
                #expect(run.process.exitCode == 3)
                #expect(!ProcessTable.contains(commandGuard))
            }
        }

        @Test func `a signal for the command's parent reaches the run`() async throws {
            try await running("trap 'exit 3' USR1; . ./step", step: Self.idle) { run, _ in
                kill(try await run.commandGuard(), SIGUSR1)
                #expect(await run.process.waitUntilGone(seconds: 60))
                #expect(run.process.exitCode == 3)
            }
        }

        /// Python adopts what the run leaves, and waits only for the run, as process 1 does in some containers.
        @Test(
            .enabled(if: Machine.hasProc && Machine.hasPython, "needs Linux and Python"),
            arguments: ["true", "set -m; for step in 1 2 3; do sleep 60 & done; kill $$"])
        func `a run leaves no zombie`(script: String) async throws {
            try await withRedisServer { server in
                var program = Program(trusting: [server.url])
                program.variables["SCRIPT"] = script
                program.variables["CALLER"] = """
                    import ctypes, subprocess, os, sys
                    assert ctypes.CDLL(None).prctl(36, 1, 0, 0, 0) == 0  # PR_SET_CHILD_SUBREAPER
                    subprocess.call(sys.argv[1:])
                    try: print("left", os.wait())
                    except ChildProcessError: print("none")
                    """
                let end = try await program.shell(#"python3 -c "$CALLER" '\#(Program.path)' run x -- bash -c "$SCRIPT""#)
                #expect(end.output == "none\n", "\(end)")
            }
        }

        /// One step ends before `redlock` is killed, and one after that. Strangers get both numbers, while the script keeps the guard busy.
        @Test(.enabled(if: Machine.canChoosePids, "needs unshare(1), and the right to choose process IDs"))
        func `groups that reuse the numbers of steps get no signal`() async throws {
            let files = [
                "job": """
                trap 'echo asked >>log' TERM; set -m; sleep 60 & early=$!; sleep 60 & set +m; echo $$ $early $! >pids
                mkfifo idle; while :; do read -r -t 0.02 <>idle; done
                """,
                "driver": """
                ./redlock run x --grace 3s -- bash job & run=$!
                until read -r command early late <pids; do sleep 0.01; done
                kill $run
                until [ -s log ]; do sleep 0.01; done
                replace() {
                    kill $1
                    while kill -0 $1; do sleep 0.01; done
                    sleep 1
                    set -m; echo $(($1 - 1)) >/proc/sys/kernel/ns_last_pid; sleep 60 & set +m
                    strangers="$strangers $!"
                }
                replace $early
                kill -KILL $run
                replace $late
                while kill -0 $command; do sleep 0.01; done
                for pid in $strangers; do kill -USR1 $pid; wait $pid; echo $? >>statuses; done
                """,
            ]
            try await withRedisServer { server in
                let line = "exec \(Machine.withOwnPids) bash driver"
                try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: files) { run in
                    try await run.wait(for: 2, in: "statuses")
                    #expect(run["statuses"] == ["\(128 + SIGUSR1)", "\(128 + SIGUSR1)"], "\(run["output"].suffix(5))")
                }
            }
        }
    }
}
