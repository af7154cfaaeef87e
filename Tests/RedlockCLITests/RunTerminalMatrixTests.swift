import Foundation
import RedisServers
import TestSupport
import Testing

@testable import RedlockCLI

extension EndToEnd {
    /// Lets each caller of `redlock run`, with each job, meet each event on a terminal.
    ///
    /// Whatever happens, the job does no work beside the next holder, the lock becomes free, and the user's shell and its other job live on.
    @Suite(
        "redlock run under every caller and event on a terminal", .takesTurns(alone: LongChecks.areEnabled || LongChecks.isNightly),
        .timeLimit(.minutes(30)), .enabled(if: Machine.hasTerminals, "needs script(1) of util-linux"))
    struct RunTerminalMatrixTests {
        /// What the user types. `RUN` stands for the run, and `OUTER` for one with another lock.
        enum Caller: String, CaseIterable {
            case direct = "RUN"
            case script = "bash -c 'echo $$ >caller; RUN; echo next'"
            case pager = "RUN | sh pager"
            case pagedScript = "bash -c 'echo $$ >caller; RUN; echo next' | sh pager"
            /// Another part of the script asks a question after the event, as another recipe of `make -j` may.
            case parallel = "bash -c 'echo $$ >caller; sh question & RUN; wait'"
            /// Bash makes `cat` a child of `redlock`.
            case logged = "RUN 2> >(cat >errors)"
            case nested = "OUTER RUN"
            case nestedInPipe = "OUTER bash -c 'RUN; echo next' | sh pager"
            case nestedInStep = "OUTER bash -c 'timeout 200 RUN; echo next'"
        }

        /// The script under the lock.
        enum Job: String, CaseIterable {
            case plain = ". ./work"
            case asks = "echo asking >asks; read -r answer </dev/tty; echo $answer; . ./work"
            /// `timeout` ignores SIGTTIN, so only the script below it is stopped for its question.
            case asksBelowTimeout = "exec timeout --foreground 200 sh ask"
            case step = "timeout 200 sh work; echo finished"
            case traps = "trap 'sleep 0.5; echo old >>log; exit 1' INT TERM HUP; . ./work"
            case trapsAboveStep = "trap 'exit 1' INT TERM HUP; timeout 200 sh work & wait"
            /// An orphan in a group of its own, which ignores the terminal's signals.
            case deafOrphan = "(set -m; (trap '' INT HUP TSTP; . ./work) &); until [ -f over ]; do sleep 0.1; done"

            /// The script dies at once, and the step in its own session then looks like a daemon.
            case session = "setsid sh work & wait"
            /// The script has exited before the event.
            case background = "sh work &"

            var hasQuestion: Bool { self == .asks || self == .asksBelowTimeout }
        }

        enum Event: CaseIterable {
            case key, ctrlC, ctrlZ, bg, hangUp, callerKilled, scriptKilled
            /// The run does not end soon enough for its user, who sends `redlock` SIGKILL.
            case ctrlCThenKilled, hangUpThenKilled, termThenKilled

            var killsRun: Bool { [.ctrlCThenKilled, .hangUpThenKilled, .termThenKilled].contains(self) }
            var hangsUp: Bool { self == .hangUp || self == .hangUpThenKilled }
        }

        struct Case: CustomStringConvertible {
            let caller: Caller
            let job: Job
            let event: Event

            init(_ caller: Caller, _ job: Job, _ event: Event) {
                self.caller = caller
                self.job = job
                self.event = event
            }

            var description: String { "\(caller)/\(job)/\(event)" }

            /// A job under `timeout` is in the background, where it cannot ask and gets no Ctrl-C, with or without `redlock`.
            var isPossible: Bool {
                if job == .background, event == .scriptKilled { return false }
                if caller == .nestedInStep, event == .ctrlCThenKilled { return false }
                // An inner run gets the terminal from the outer one by stopping, which it does only together with its command.
                if caller == .nestedInPipe, job == .asksBelowTimeout { return false }
                return (event != .callerKilled || caller.rawValue.contains(">caller")) && (caller != .nestedInStep || !job.hasQuestion)
            }
        }

        private static let all = Caller.allCases.flatMap { caller in
            Job.allCases.flatMap { job in Event.allCases.map { Case(caller, job, $0) } }
        }

        private static let sample = [
            Case(.pager, .asks, .key), Case(.parallel, .plain, .key), Case(.script, .plain, .callerKilled), Case(.logged, .step, .hangUp),
            Case(.direct, .step, .scriptKilled), Case(.direct, .deafOrphan, .ctrlZ), Case(.nestedInStep, .deafOrphan, .ctrlZ),
            Case(.nestedInPipe, .asks, .bg), Case(.direct, .trapsAboveStep, .ctrlC), Case(.direct, .step, .ctrlCThenKilled),
            Case(.pager, .asksBelowTimeout, .key), Case(.direct, .asksBelowTimeout, .bg), Case(.direct, .session, .ctrlC),
            Case(.direct, .background, .ctrlZ),
        ]

        private static let files = [
            "work": "until [ -f over ]; do echo old >>log; sleep 0.1; done",
            "ask": Job.asks.rawValue,
            "pager": "read -r line; until [ \"$key\" = q ]; do read -r key </dev/tty || exit; done; cat",
            "question": "until [ -f event ]; do sleep 0.1; done; read -r answer </dev/tty",
            // The one key with which the user leaves the pager, answers the question, resumes a stopped job, and tries the shell.
            "profile": "q() { if jobs -s | grep -q .; then fg; else echo idle >>answers; fi; }; sleep 600 & echo $! >bystander",
        ]

        /// A case mostly waits for a lock to expire, so several run at once.
        private static let width = 12

        @Test func `the job ends before the next holder begins, and harms nothing else`() async throws {
            let possible = Self.all.filter(\.isPossible)
            func isNightly(_ one: Case) -> Bool { one.event.killsRun || one.job == .session || one.job == .background }
            let long = possible.filter { !isNightly($0) } + Self.sample.filter(isNightly)
            let cases = LongChecks.isNightly ? possible : LongChecks.cases(long, plain: Self.sample)
            try await withRedisServer { server in
                let program = Program(trusting: [server.url])
                await withTaskGroup(of: Void.self) { group in
                    for (index, one) in cases.enumerated() {
                        if index >= Self.width { await group.next() }
                        group.addTask {
                            do { try await Self.run(one, program) } catch { Issue.record(error, "\(one)") }
                        }
                    }
                }
            }
        }

        @Test(.enabled(if: tellsStopSignals, "needs a kernel that tells which signal has stopped a process"), arguments: ["", ">output"])
        func `a script that is stopped on purpose below timeout stays stopped`(redirection: String) async throws {
            try await withRedisServer { server in
                let files = ["job": "echo $$ >script; kill -STOP $$; echo resumed >log"]
                try await InteractiveShell.with(Program(trusting: [server.url]), files: files) { shell in
                    try shell.type("./redlock run a -- timeout --foreground 200 sh job \(redirection); echo $? >status\n")
                    let script = try await shell.pid(in: "script")
                    let isStopped = await eventually(within: .seconds(60), every: .milliseconds(50)) {
                        ProcessEntry(reading: script)?.isStopped == true
                    }
                    #expect(isStopped)
                    // `redlock` looks for stopped members once a second.
                    try await Task.sleep(for: .milliseconds(2500))
                    #expect(shell["log"].isEmpty)
                    kill(script, SIGCONT)
                    try await shell.wait(for: "0\n", in: "status")
                }
            }
        }

        /// Linux before version 6 may hide the signal.
        private static var tellsStopSignals: Bool {
            let release = (try? String(contentsOfFile: "/proc/sys/kernel/osrelease", encoding: .utf8)) ?? ""
            return Int(release.prefix { $0.isNumber }) ?? 0 >= 6
        }

        private static func run(_ one: Case, _ program: Program) async throws {
            let lock = UUID().uuidString
            var files = files
            files["job"] = "\(InteractiveShell.noteRun); echo $$ >script; " + one.job.rawValue
            // The outer lock lasts longer, so only the inner run knows that its job must not resume.
            let line = one.caller.rawValue.replacing("OUTER", with: "./redlock run outer-\(lock) --pass-nodes --")
                .replacing("RUN", with: "./redlock run \(lock) --ttl 5s -- bash job")
            try await InteractiveShell.with(program, files: files) { shell in
                try shell.type(". ./profile; \(line)\n")
                if one.job.hasQuestion {
                    try await shell.wait(for: "asking", in: "asks")
                    try shell.type("yes\n")
                }
                try await shell.wait(for: "old\nold\nold", in: "log")
                try await cause(one.event, in: shell)
                try shell.create("event")

                // The next holder waits for longer than the ttl. If it gets the lock, the job must end without being told to.
                let log = shell.folder.appending(path: "log").path
                let next = try await program("run", lock, "--wait=7s", "--", "sh", "-c", #"echo new >>"$0"; sleep 0.3"#, log)
                if next.status != 0 { try shell.create("over") }
                let hasEnded = try await eventually(within: .seconds(60), every: .milliseconds(300)) {
                    if !one.event.hangsUp { try shell.type("q\n") }
                    return try !ProcessTable.mentions("^[.]/redlock run .*\(lock)")
                }
                #expect(hasEnded, "\(one): the run does not end: \(shell["screen"])")
                #expect(try await program("run", lock, "--wait=60s", "--", "true").status == 0, "\(one): the lock stays taken")
                #expect(!shell["log"].contains("new\nold"), "\(one): the job works beside the next holder")
                if !one.event.hangsUp { try await expectUnharmed(shell, one) }
            }
        }

        private static func cause(_ event: Event, in shell: InteractiveShell) async throws {
            switch event {
            case .key: try shell.type(" \n")
            case .ctrlC, .ctrlCThenKilled: try shell.type("\u{3}")
            case .ctrlZ: try shell.type("\u{1A}")
            case .bg:
                try shell.type("\u{1A}")
                try await Task.sleep(for: .seconds(1))
                try shell.type("bg\n")
            case .hangUp, .hangUpThenKilled: shell.hangUp()
            case .callerKilled: kill(try await shell.pid(in: "caller"), SIGTERM)
            case .scriptKilled: kill(try await shell.pid(in: "script"), SIGKILL)
            case .termThenKilled: kill(try await shell.pid(in: "run"), SIGTERM)
            }
            guard event.killsRun else { return }
            let run = try await shell.pid(in: "run")
            let hasEnded = await eventually(within: .seconds(2), every: .milliseconds(50)) { !ProcessTable.contains(run) }
            if !hasEnded { kill(run, SIGKILL) }
        }

        /// A shell that has lost its terminal can still get the one line for which it was waiting, so it must answer several times.
        private static func expectUnharmed(_ shell: InteractiveShell, _ one: Case) async throws {
            let wanted = shell["answers"] + "idle\nidle\nidle\n"
            let answers = try await eventually(within: .seconds(30), every: .milliseconds(100)) {
                try shell.type("q\n")
                return shell["answers"].hasPrefix(wanted)
            }
            #expect(answers, "\(one): the shell does not answer: \(shell["screen"])")
            let bystander = try await shell.pid(in: "bystander")
            #expect(try ProcessTable.alive(among: [bystander]) == [bystander], "\(one): the shell's other job has ended")
        }
    }
}
