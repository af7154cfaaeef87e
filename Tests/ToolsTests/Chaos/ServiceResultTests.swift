import ArgumentParser
import RedlockCore
import RedlockHistory
import RedlockNode
import TestSupport
import Testing

@testable import RedlockChaos

/// The verdict of `redlock-chaos test` says what was not tried.
@Suite(.takesTurns) struct ServiceResultTests {
    private let log = RunLog()
    private var seen = ServiceResult.Observations(passed: Set(ServiceResult.Promise.allCases), grants: 9)

    init() {
        _ = log.begin(.kill)
        seen.trials[LockPattern("a")] = .init(
            lock: "a", takeovers: 2, lateRequests: 2, positions: 2, testedPositions: 2, midwayPositions: 1)
    }

    private func result(_ faults: String = "kill,late-write") throws -> ServiceResult {
        let plan = try TestCommand.parse(["--nemesis", faults, "--check", "true", "--", "true"]).plans().run
        return ServiceResult(plan, log, startedAt: BootClock.now(), seen: seen)
    }

    @Test func `stalls make it unknown whether locks resume, and excuse no failed check`() throws {
        let start = BootClock.now() - .seconds(30)
        log.violate("locks resume", "no copy acquired a lock", within: .seconds(30))
        #expect(try result().run.word == .broken)
        log.note(.impaired(node: 0, until: .distantFuture, .degraded), at: start)
        let starved = try result().run
        #expect(starved.word == .unknown && starved.violations.isEmpty && starved.reason.contains("lower --processes"))
        log.violate("check", "the check failed")
        #expect(try result().run.broken.map(\.checker) == ["check"])
        #expect(try result().run.word == .broken)
    }

    @Test mutating func `neither a takeover nor another lock's test counts as a test of fencing`() throws {
        #expect(try result().run.reason.hasSuffix("locks resumed"))
        seen.trials[LockPattern("b")].takeovers = 3
        #expect(try result().run.reason.contains("not tested on b: no exclusive holder"))
        seen.trials[LockPattern("b")].positions = 2
        #expect(try result().run.reason.contains("not tested on b: no other copy"))
        seen.trials[LockPattern("b")].testedPositions = 1
        #expect(try result().run.reason.contains("only partly tested on b"))
        seen.trials[LockPattern("b")].prevented = 1
        #expect(try result().run.reason.contains("not tested on b: the data store closed"))
    }

    @Test mutating func `a position without its midway turn is admitted, with the duration if that would help`() throws {
        seen.trials[LockPattern("a")].midwayPositions = 0
        #expect(try result().run.reason.contains("an unfenced read may go unseen on a") && !result().run.reason.contains("--duration"))
        seen.trials[LockPattern("a")].turnsLeft = 1
        seen.trials.sufficientDuration = .seconds(70)
        #expect(try result().run.reason.contains(/only partly tested on a: .* --duration 70s would do/))
        #expect(try result().run.word == .valid)
    }

    @Test mutating func `positions that never recurred are named, without advice`() throws {
        seen.trials[LockPattern("a")].positions = 4
        seen.trials[LockPattern("a")].vanishedPositions = [3, 4]
        #expect(try result().run.reason.hasSuffix("resumed; fencing was only partly tested on a: positions 3, 4 never recurred"))
    }

    @Test mutating func `a service without a lock is told of the timeout, unless a signal has cut its time short`() throws {
        seen = ServiceResult.Observations()
        #expect(try result().run.reason.contains("raise --timeout"))
        seen.wasInterrupted = true
        #expect(try result().run.reason == "the run was ended before the check had decided")
    }

    @Test mutating func `a storage outage fails the harness, and hides no earlier violation`() throws {
        seen.storageOutage = "the storage died"
        #expect(try result().run.word == .harnessFailure)
        log.violate("no crash", "copy 1 crashed")
        #expect(try result().run.word == .broken && result().run.reason == "copy 1 crashed; afterwards, the storage died")
    }

    @Test mutating func `a lock that is never released gets the advice for a leader, and no other`() throws {
        seen.trials[LockPattern("b")].awaitsEnd = true
        #expect(try result().run.reason.contains(/resumed; fencing was not tested on b: [^;]* add --leader\)$/))
    }

    @Test mutating func `a valid verdict admits that a leader's holds of another lock had no turn`() throws {
        seen.trials[LockPattern("b")].skipsLeader = true
        #expect(try result().run.reason.contains("tested on b only in copies that do not lead"))
    }

    @Test func `a run without a duration is repeated without one`() throws {
        #expect(try !result().run.plan.command.contains("--duration"))
        let (plan, service) = try TestCommand.parse(["--duration", "45s", "--check", "true", "--", "true"]).plans()
        #expect(plan.command.contains("--duration 45s") && service.givenDuration == .seconds(45))
    }

    @Test func `a run is repeated without the tokens and passwords in its commands`() throws {
        let check = #"PGPASSWORD=sesame psql; redlock release a --token 'sesame'; redlock release b --token "$T""#
        let command = try TestCommand.parse(["--check", check, "--", "true", "--token", "sesame", "--token=sesame"]).plans().run.command
        #expect(!command.contains("sesame") && command.contains(#"--token "$T""#), "\(command)")
    }

    @Test func `a variable assignment before the command is not repeated`() {
        let error = #expect(throws: (any Error).self) { try TestCommand.parse(["--check", "true", "--", "PGPASSWORD=sesame", "true"]) }
        #expect(error.map(TestCommand.message)?.contains("sesame") == false)
    }

    @Test func `a lost lock is no crash only for redlock run`() {
        #expect(ServicePlan(command: ["env", "bin/redlock", "run", "a", "--", "job"], check: "true").normalStatuses == [0, 70, 75])
        #expect(ServicePlan(command: ["swift", "run", "redlock"], check: "true").normalStatuses == [0])
    }

    @Test func `faults that were not made are named`() throws {
        let reason = try result("kill,slow,reset").run.reason
        #expect(reason.contains("fencing was not tested") && reason.hasSuffix("no time for slow, reset"))
    }

    @Test func `a fault that only missed is named with its cause, and is not counted`() throws {
        for kind in [FaultKind.kill, .pauseLong] { log.describe(log.begin(kind), .miss("it missed"), "it missed") }
        let run = try result("kill,pause-long,late-write").run
        #expect(run.reason.hasSuffix("locks resumed; pause-long had no effect, because it missed"))
        #expect(run.faults.map(\.kind) == ["kill"])
    }

    @Test mutating func `a failed check shows the moments, and not the healthy end`() throws {
        for line in 1...10 { seen.excerpts.add("line \(line)") }
        let start = seen.excerpts.mark()
        for line in 11...50 { seen.excerpts.add("line \(line)") }
        seen.excerpts.keepMoment(since: start)
        for line in 51...100 { seen.excerpts.add("line \(line)") }
        log.violate("check", "it failed")
        let shown = try result().summary.matches(of: /line (\d+)/).compactMap { Int($0.1) }
        let expected: [ClosedRange<Int>] = [7...13, 47...53, 98...100]
        #expect(shown == Array(expected.joined()))
    }
}
