import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Lets each caller without a terminal ask each job to end, and then kill `redlock`, as supervisord, `timeout -k` and CI runners do.
    ///
    /// The job must do no work beside the next holder.
    @Suite(
        "redlock run that is asked to end, and then killed", .takesTurns(alone: LongChecks.isNightly), .timeLimit(.minutes(30)),
        .enabled(if: Machine.hasProc, "needs Linux"))
    struct RunSupervisorMatrixTests {
        enum Setup: CaseIterable {
            case plain, nested, withoutShell
            /// Bash makes `cat` a child of `redlock`.
            case logged
            /// Somebody kills the guard after the request.
            case killedGuard
            /// Somebody stops the guard before the request.
            case stoppedGuard

            /// `RUN` stands for the run, and `OUTER` for one with another lock.
            var line: String {
                switch self {
                case .plain, .killedGuard, .stoppedGuard: "exec RUN"
                case .nested: "exec OUTER RUN"
                case .withoutShell: "exec \(Machine.withoutShell) RUN"
                case .logged: "exec RUN 2> >(cat >errors)"
                }
            }
        }

        /// The script under the lock. `STEP` works in a group of its own, beside a witness in the script's group.
        enum Job: String, CaseIterable {
            case step = "STEP; echo finished"
            case trapsAboveStep = "trap 'exit 1' INT TERM HUP; STEP"
            /// The step begins after the request.
            case stepInTrap = "trap 'STEP' INT TERM HUP; echo old >>log; bash witness"
            /// The end of one step would start the next.
            case loop = "trap : INT TERM HUP; while :; do STEP; done"
            case deafOrphan = "(set -m; (trap '' INT TERM HUP; . ./work) &); bash witness"
        }

        enum Request: CaseIterable {
            case term, int, hup, timeLimit

            var signal: Int32? { [.term: SIGTERM, .int: SIGINT, .hup: SIGHUP][self] }
        }

        /// Which of the two signals go to the whole group of `redlock`. `timeout` does as `stopAsGroup`.
        enum Caller: CaseIterable {
            case byPid, killAsGroup, stopAsGroup
        }

        struct Case: CustomStringConvertible {
            let setup: Setup
            let job: Job
            let request: Request
            let caller: Caller

            init(_ setup: Setup, _ job: Job, _ request: Request, _ caller: Caller) {
                self.setup = setup
                self.job = job
                self.request = request
                self.caller = caller
            }

            var description: String { "\(setup)/\(job)/\(request)/\(caller)" }

            /// Nobody has asked the outer run to end if the inner one reaches its limit.
            var isPossible: Bool { setup == .withoutShell ? Machine.canHideShell : setup != .nested || request != .timeLimit }
        }

        private static let all: [Case] = Setup.allCases.flatMap { setup in
            Job.allCases.flatMap { job in
                Request.allCases.flatMap { request in Caller.allCases.map { Case(setup, job, request, $0) } }
            }
        }

        private static let sample = [
            Case(.plain, .trapsAboveStep, .term, .byPid), Case(.plain, .stepInTrap, .term, .killAsGroup),
            Case(.plain, .deafOrphan, .timeLimit, .byPid), Case(.nested, .trapsAboveStep, .hup, .stopAsGroup),
            Case(.withoutShell, .loop, .term, .byPid), Case(.killedGuard, .step, .int, .stopAsGroup),
        ]

        private static let files = [
            "work": "echo yes >>steps; while :; do echo old >>log; sleep 0.1; done",
            "witness": "trap 'echo yes >>asked; exit' INT TERM HUP; echo yes >>ready; while :; do sleep 0.1; done 2>/dev/null",
        ]

        /// A case mostly waits for a lock to expire, so several run at once.
        private static let width = 12

        @Test func `the job ends before the next holder begins`() async throws {
            let cases = (LongChecks.isNightly ? Self.all : Self.sample).filter(\.isPossible)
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

        private static func run(_ one: Case, _ program: Program) async throws {
            let lock = UUID().uuidString
            var files = files
            files["job"] = one.job.rawValue.replacing("STEP", with: "bash witness | timeout 200 bash work")
            let limit = one.request == .timeLimit ? "--at-most 2s" : ""
            let line = one.setup.line.replacing("OUTER", with: "./redlock run outer-\(lock) --ttl 5s --grace 2s --pass-nodes --")
                .replacing("RUN", with: "./redlock run \(lock) --ttl 5s --grace 2s \(limit) -- bash job")
            try await SupervisedRun.with(program, line: line, files: files) { run in
                try await run.wait(in: "ready")
                try await run.wait(in: "log")
                try #require(one.request == .timeLimit || run.process.isRunning, "\(one): the job has not begun: \(run["output"])")
                if one.setup == .stoppedGuard { kill(try await run.commandGuard(), SIGSTOP) }
                let commandGuard = one.setup == .killedGuard ? try await run.commandGuard() : nil

                if let number = one.request.signal { run.signal(number, toGroup: one.caller == .stopAsGroup) }
                try await run.wait(in: "asked")
                if one.job == .stepInTrap { try await run.wait(in: "steps") }
                if let commandGuard, run.process.isRunning {
                    kill(commandGuard, SIGKILL)
                    #expect(await run.process.waitUntilGone(seconds: 60), "\(one): the run goes on without a guard")
                }
                run.signal(SIGKILL, toGroup: one.caller != .byPid)

                let log = run.folder.appending(path: "log").path
                let next = try await program("run", lock, "--wait=60s", "--", "sh", "-c", #"echo new >>"$0"; sleep 0.3"#, log)
                #expect(next.status == 0, "\(one): the lock stays taken")
                #expect(run["log"].last == "new", "\(one): the job works beside the next holder")
            }
        }
    }
}
