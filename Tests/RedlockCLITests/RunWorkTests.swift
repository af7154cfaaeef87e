import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// However a run ends, no descendant works beside the next holder, and its daemons live on.
    @Suite("The work of redlock run", .takesTurns, .timeLimit(.minutes(10)), .enabled(if: Machine.hasProc, "needs Linux"))
    struct RunWorkTests {
        /// How the script under the lock starts its work.
        enum Job: String, CaseIterable {
            case step = "timeout 200 sh work; true"
            /// As under `su -c`.
            case session = "setsid sh work; true"
            case deafSession = #"setsid sh -c "trap '' TERM; . ./work"; true"#
            case orphanInSession = "setsid sh -c '(sh work &); while [ -f job ]; do sleep 0.1; done'; true"
            case orphanWithoutVariables = "(env -i timeout 200 sh work &); sleep 200"
            case nested = "./redlock run inner-$$ -- sh -c 'setsid -f sh daemon; setsid sh work; true'; true"
            case background = "nohup sh daemon >/dev/null 2>&1 & sh work &"
        }

        enum Ending: CaseIterable {
            case term, killed, stopped, timeLimit, scriptKilled, guardKilled
        }

        private static let all: [(Job, Ending)] = Job.allCases.flatMap { job in Ending.allCases.map { (job, $0) } }
            .filter { $0 != (.background, .scriptKilled) }

        private static let sample: [(Job, Ending)] = [
            (.session, .term), (.session, .scriptKilled), (.deafSession, .stopped), (.orphanInSession, .timeLimit),
            (.orphanWithoutVariables, .killed), (.nested, .guardKilled), (.background, .killed), (.background, .term),
        ]

        /// Both end when the test removes its folder.
        private static let files = [
            "work": "echo $$ >worker; while [ -f job ]; do echo old >>log; sleep 0.1; done",
            "daemon": "echo $$ >>daemons; while [ -f job ]; do sleep 0.5; done",
        ]

        @Test func `the work ends before the next holder begins, and daemons live on`() async throws {
            try await withRedisServer { server in
                let program = Program(trusting: [server.url])
                await withTaskGroup(of: Void.self) { group in
                    for (index, (job, ending)) in (LongChecks.isNightly ? Self.all : Self.sample).enumerated() {
                        // A case mostly waits for a lock to expire, so several run at once.
                        if index >= 8 { await group.next() }
                        group.addTask {
                            do { try await Self.run(job, ending, program) } catch { Issue.record(error, "\(job)/\(ending)") }
                        }
                    }
                }
            }
        }

        private static func run(_ job: Job, _ ending: Ending, _ program: Program) async throws {
            let lock = UUID().uuidString
            var files = files
            files["job"] = "echo $$ >script; setsid -f sh daemon; " + job.rawValue
            let limit = ending == .timeLimit ? "--at-most 3s" : ""
            let line = "exec ./redlock run \(lock) --ttl 5s --pass-nodes \(limit) -- bash job"
            try await SupervisedRun.with(program, line: line, files: files) { run in
                // A daemon must have detached a moment before a signal that comes without warning.
                try await run.wait(for: 10, in: "log")
                let daemons = run["daemons"].compactMap { pid_t($0) }
                switch ending {
                case .term: run.signal(SIGTERM)
                case .killed: run.signal(SIGKILL, toGroup: true)
                case .stopped: run.signal(SIGSTOP)
                case .timeLimit: break
                case .scriptKilled: kill(try await run.pid(in: "script"), SIGKILL)
                case .guardKilled: kill(try await run.commandGuard(), SIGKILL)
                }
                let log = run.folder.appending(path: "log").path
                let next = try await program("run", lock, "--wait=60s", "--", "sh", "-c", #"echo new >>"$0"; sleep 0.3"#, log)
                #expect(next.status == 0, "\(job)/\(ending): the lock stays taken")
                #expect(run["log"].last == "new", "\(job)/\(ending): the job works beside the next holder")
                run.signal(SIGCONT)
                #expect(await run.process.waitUntilGone(seconds: 60))
                if [.stopped, .timeLimit, .guardKilled].contains(ending) { #expect(run.process.exitCode == 70, "\(job)/\(ending)") }
                #expect(try ProcessTable.alive(among: daemons).count == daemons.count, "\(job)/\(ending): a daemon has ended")
            }
        }

        /// Runs a job until its work has begun, lets `end` end the run, and expects the work to stop.
        private func expectEnd(of job: String, options: String = "", by end: (SupervisedRun) async throws -> Void) async throws {
            let files = ["job": job, "work": "trap '' TERM; echo $$ >worker; while [ -f job ]; do sleep 0.1; done"]
            try await withRedisServer { server in
                let line = "exec ./redlock run x --pass-nodes \(options) -- bash job"
                try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: files) { run in
                    let worker = try await run.pid(in: "worker")
                    try await end(run)
                    try await eventually("the end of the work") { try ProcessTable.alive(among: [worker]).isEmpty }
                }
            }
        }

        @Test func `the command's group ends if redlock and its guard are killed together`() async throws {
            try await expectEnd(of: "sleep 0.2; sh work; true") { run in
                let commandGuard = try await run.commandGuard()
                run.signal(SIGSTOP)
                kill(commandGuard, SIGKILL)
                run.signal(SIGKILL)
            }
        }

        /// To the outer run, that step looks like a daemon of the inner one.
        @Test func `a step that a nested run is ending does not outlive the outer run`() async throws {
            let inner = "./redlock run y --max-ttl 200s --ttl 200s --grace 90s -- sh -c 'echo $$ >script; setsid sh work; true'"
            try await expectEnd(of: inner + " & echo $! >inner; wait", options: "--grace 100ms") { run in
                let script = try await run.pid(in: "script")
                kill(try await run.pid(in: "inner"), SIGTERM)
                try await eventually("the end of the script") { try ProcessTable.alive(among: [script]).isEmpty }
                run.signal(SIGTERM)
            }
        }

        /// The guard of the nested run is then an orphan in a session of its own, like a daemon.
        @Test func `the background work of a killed nested run does not outlive the outer run`() async throws {
            let script = "echo $$ >script; (setsid sh work; true) & echo $! >parent"
            let inner = "./redlock run y --max-ttl 200s --ttl 200s --grace 90s -- sh -c '\(script)'"
            try await expectEnd(of: inner + " & echo $! >inner; sleep 200", options: "--grace 100ms") { run in
                let (script, parent) = (try await run.pid(in: "script"), try await run.pid(in: "parent"))
                try await eventually("the end of the script") { try ProcessTable.alive(among: [script]).isEmpty }
                kill(try await run.pid(in: "inner"), SIGKILL)
                try await eventually("the end of the parent") { try ProcessTable.alive(among: [parent]).isEmpty }
                run.signal(SIGTERM)
            }
        }

        /// The nested runs finish while the outer run has yet to notice the kill, as on a busy machine.
        @Test(arguments: [
            ("KILL -- $guard", "-- sh -c 'setsid -f sh daemon; setsid sh work; true'"),
            ("KILL -- $guard", "-- sh -c 'setsid -f sh daemon; sh work &'"),
            ("KILL -- $guard", "-- sh -c 'setsid sh leader; sh work'"),
            ("TERM -- -$script", "--pass-nodes -- ./redlock run innermost -- sh -c 'setsid -f sh daemon; sh work'"),
            ("KILL -- -$script", "--on-lost ignore -- sh -c 'setsid -f sh daemon; setsid sh work; true'"),
        ])
        func `the daemon of a nested run outlives an outer run that is slow to notice a kill`(kill: String, inner: String) async throws {
            var files = Self.files
            files["job"] = "guard=$PPID script=$$ setsid -f sh killer; ./redlock run inner \(inner); true"
            files["leader"] = "(sh daemon &); sleep 0.5"
            files["killer"] = """
                until [ "$(cat log | wc -l)" -ge 25 ]; do [ -f job ] || exit; sleep 0.1; done
                kill -s STOP $run; kill -s \(kill); sleep 0.5; kill -s CONT $run
                """
            try await withRedisServer { server in
                let line = "run=$$ exec ./redlock run x --pass-nodes -- bash job"
                try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: files) { run in
                    let (daemon, worker) = (try await run.pid(in: "daemons"), try await run.pid(in: "worker"))
                    #expect(await run.process.waitUntilGone(seconds: 60))
                    try await eventually("the end of the work") { try ProcessTable.alive(among: [worker]).isEmpty }
                    #expect(try ProcessTable.alive(among: [daemon]) == [daemon])
                }
            }
        }

        /// The nested guard has been its parent for a while, as it is of a daemon.
        @Test(arguments: ["(setsid sh work; true)", "setsid sh -c '(sh work &); sleep 200'"])
        func `a step that a nested run is ending is not announced as a daemon`(step: String) async throws {
            let script = "trap 'kill $!; sleep 0.5; echo 1 >cleaning; sleep 200' TERM; \(step) & wait"
            let job = """
                cat >script <<'END'
                \(script)
                END
                echo $$ >outer; ./redlock run y --on-lost ignore -- sh script & echo $! >inner; wait
                """
            try await expectEnd(of: job, options: "--grace 100ms") { run in
                let (outer, inner) = (try await run.pid(in: "outer"), try await run.pid(in: "inner"))
                let innerGuard = try #require(try ProcessTable.child(of: inner, mentioning: "lock-guard"))
                // The guard sees the orphan while its session still has other work.
                try await Task.sleep(for: .milliseconds(400))
                kill(inner, SIGTERM)
                try await run.wait(in: "cleaning")
                run.signal(SIGSTOP)
                kill(outer, SIGKILL)
                try await eventually("the end of the script") { try ProcessTable.alive(among: [outer]).isEmpty }
                kill(inner, SIGKILL)
                try await eventually("the end of the guard") { try ProcessTable.alive(among: [innerGuard]).isEmpty }
                run.signal(SIGCONT)
            }
        }

        /// Its guard leaves it running, in another session than that of the outer run, and has announced a daemon beside it.
        @Test(arguments: [false, true])
        func `the command of a nested run with --on-lost ignore does not outlive a killed outer command`(isGuardSlow: Bool) async throws {
            let inner = "setsid ./redlock run y --on-lost ignore -- sh -c 'setsid -f sleep 2; sleep 0.5; exec sh work'"
            let job = "echo $$ >script; sleep 200 & echo $! >witness; \(inner) & echo $! >inner; wait"
            try await expectEnd(of: job, options: "--grace 2s") { run in
                let (script, inner) = (try await run.pid(in: "script"), try await run.pid(in: "inner"))
                let witness = try await run.pid(in: "witness")
                let innerGuard = try #require(try ProcessTable.child(of: inner, mentioning: "lock-guard"))
                // The guard misses the death of its `redlock` for as long as this pipe has another writer.
                let lifeline = open("/proc/\(innerGuard)/fd/0", O_WRONLY | O_NONBLOCK | O_CLOEXEC)
                try #require(lifeline >= 0)
                if !isGuardSlow { close(lifeline) }
                defer { if isGuardSlow { close(lifeline) } }
                func awaitEnd(of pid: pid_t) async throws {
                    try await eventually("the end of \(pid)") { try ProcessTable.alive(among: [pid]).isEmpty }
                }
                run.signal(SIGSTOP)
                kill(script, SIGKILL)
                try await awaitEnd(of: script)
                kill(inner, SIGKILL)
                try await awaitEnd(of: isGuardSlow ? inner : innerGuard)
                run.signal(SIGCONT)
                try await awaitEnd(of: witness)
            }
        }

        @Test func `the lock is kept for processes that each start the next one and exit`() async throws {
            let files = ["relay": "if [ $1 -gt 0 ]; then sh relay $(($1 - 1)) & else echo done >log; fi"]
            try await withRedisServer { server in
                let line = "./redlock run x -- timeout 99 sh relay 300; exec grep -q done log"
                try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: files) { run in
                    #expect(await run.process.waitUntilGone(seconds: 120) && run.process.exitCode == 0)
                }
            }
        }

        @Test func `with --on-lost ignore, the command outlives its guard`() async throws {
            let files = ["job": "kill -KILL $PPID; sleep 0.5; exit 3"]
            try await withRedisServer { server in
                let line = "exec ./redlock run x --on-lost ignore -- bash job"
                try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: files) { run in
                    #expect(await run.process.waitUntilGone(seconds: 60) && run.process.exitCode == 3)
                }
            }
        }

        @Test(arguments: [
            ("", "sh waiting &"), ("", "echo | tee >(sh waiting)"), ("trap '' HUP;", "sh waiting &"), ("", "trap '' HUP; sh waiting &"),
        ])
        func `the lock is kept for background work, and one line says so`(caller: String, job: String) async throws {
            let files = ["job": job + "\nexit 3", "waiting": "while [ -f job ] && [ ! -f over ]; do sleep 0.05; done; echo done >log"]
            try await withRedisServer { server in
                let line = "\(caller) exec ./redlock run x --quiet -- bash job"
                try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: files) { run in
                    func announcements() -> Int { run["output"].count { $0.contains("keeping the lock on x and waiting for ") } }
                    try await eventually("the line") { announcements() > 0 || !run.process.isRunning }
                    #expect(try await server.cli("EXISTS", "x") == "1")
                    try Data().write(to: run.folder.appending(path: "over"))
                    #expect(await run.process.waitUntilGone(seconds: 60))
                    #expect(run.process.exitCode == 3 && run["log"] == ["done"] && announcements() == 1)
                }
            }
        }

        /// `timeout` sets a handler for SIGHUP, as many servers do.
        @Test(arguments: [
            "setsid sh daemon &", "nohup sh daemon &", "nohup timeout 200 sh daemon &", "trap 'setsid -f sh daemon; exit' TERM; kill $PPID",
        ])
        func `a daemon is not waited for`(job: String) async throws {
            let files = Self.files.merging(["job": job + "\nuntil [ -s daemons ]; do sleep 0.2; done"]) { $1 }
            try await withRedisServer { server in
                let line = "exec ./redlock run x -- bash job"
                try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: files) { run in
                    #expect(await run.process.waitUntilGone(seconds: 60))
                    let daemon = try await run.pid(in: "daemons")
                    #expect(try ProcessTable.alive(among: [daemon]) == [daemon])
                }
            }
        }
    }
}
