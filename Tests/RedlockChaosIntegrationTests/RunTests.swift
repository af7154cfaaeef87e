import Foundation
import RedisServers
import RedlockHistory
import TestSupport
import Testing

@testable import RedlockChaos

/// Short runs of the built program. Small ttls keep the quarantine short.
@Suite(.takesTurns, .timeLimit(.minutes(2)))
struct RunTests {
    private let program: ChaosProgram

    init() throws { program = try ChaosProgram() }

    private func start(_ command: String, ttl: String = "300ms", _ arguments: String...) async throws -> GuardedProcess {
        try await program.start([command] + arguments + ["--report", program.folder.path, "--ttl", ttl, "--max-ttl", ttl])
    }

    /// Waits until all these processes have ended, and the temporary directory is empty.
    private func expectNothingLeft(of children: [Int32: Character], sourceLocation: SourceLocation = #_sourceLocation) async throws {
        #expect(try await eventually { try ProcessTable.alive(among: children.keys).isEmpty }, "processes", sourceLocation: sourceLocation)
        #expect(
            try await eventually { try FileManager.default.contentsOfDirectory(atPath: program.temporary.path).isEmpty }, "directories",
            sourceLocation: sourceLocation)
    }

    /// With this seed, every fault happens.
    @Test("Under faults every guarantee holds, killed waiters and lost handovers cost only time, and the reports say so")
    func valid() async throws {
        let run = try await start(
            "run", "--nodes", "3", "--clients", "4", "--resources", "1", "--duration", "5s", "--nemesis",
            "kill,waiter-kill,heir-kill,deaf,lost-message", "--seed", "70")
        #expect(await run.waitUntilGone(seconds: 100))
        let output = try program.text()
        #expect(run.exitCode == 0 && output.contains("every promise was kept"), "\(output)")
        #expect(output.contains(/under heir-kill +\d+/), "\(output)")
        let verdict = try program.text("verdict.json")
        for what in ["\"verdict\" : \"valid\"", "killed in line", "killed as it got a lock", "second connections", "messages lost"] {
            #expect(verdict.contains(what), "\(verdict)")
        }
        #expect(try program.text("report.html").contains("every promise was kept"))
        let history = try History(jsonLines: program.text("history.jsonl"))
        #expect(history.leases.count > 10 && history.operations.contains { $0.what == .died })
        #expect(try await eventually { try FileManager.default.contentsOfDirectory(atPath: program.temporary.path).isEmpty })
    }

    /// Both are clients of the harness itself. The lock must outlast the restart of two nodes, also on a busy machine.
    @Test("Without a quarantine, a second client gets a lock that is held, and that is noticed")
    func withoutQuarantine() async throws {
        let run = try await start(
            "run", ttl: "3s", "--nodes", "3", "--clients", "1", "--resources", "1", "--duration", "60s", "--nemesis", "restart-unseen",
            "--seed", "1", "--no-quarantine", "--stop-at-violation")
        #expect(await run.waitUntilGone(seconds: 110))
        let output = try program.text()
        #expect(run.exitCode == 1, "\(output)")
        #expect(try program.text("verdict.json").contains("one holder"), "\(output)")
    }

    /// The loader splits LD_PRELOAD at a space, which has the effect of a `noexec` mount and needs no root.
    @Test("Clock faults that would have no effect fail the run", .enabled(if: NodeClocks.missing == nil, "needs clocks that can be set"))
    func clocksWithoutEffect() async throws {
        let folder = program.folder.appending(path: "two words").path
        let run = try await ChaosProgram.run("run", "--duration", "1s", "--clients", "1", "--nemesis", "clock-jump", "--report", folder)
        #expect(run.status == 2 && run.output.contains(/clock faults would have no effect.*--report/), "\(run.output)")
        #expect(!run.output.contains("clocks jumped"), "\(run.output)")
    }

    /// Four clients that all want a hundred locks in the same order need seconds to settle.
    @Test(
        "A run that is interrupted, even at the very end, ends with a report and without a verdict",
        arguments: LongChecks.cases([("pause: stopped: node", "60s"), ("— settling", "1ms")]))
    func interrupted(at words: String, duration: String) async throws {
        let run = try await start(
            "run", "--nodes", "3", "--clients", "4", "--resources", "100", "--duration", duration, "--nemesis", "pause")
        #expect(try await eventually { try program.text().contains(words) })
        let children = try ProcessTable.descendants(of: run.pid)
        #expect(children.count > 5)
        kill(run.pid, SIGINT)
        #expect(await run.waitUntilGone(seconds: 40))
        let output = try program.text()
        let report = try program.text("report.html")
        #expect(run.exitCode == 3, "\(output)")
        #expect(report.contains("unknown: "))
        try await expectNothingLeft(of: children)
    }

    @Test("A killed run leaves nothing behind, not even stopped nodes and clients", arguments: [false, true])
    func killed(withItsGroup: Bool) async throws {
        let run = try await start("run", "--nodes", "3", "--clients", "2", "--duration", "60s", "--nemesis", "client-pause,pause-long")
        #expect(try await eventually { try ProcessTable.descendants(of: run.pid).values.contains("T") })
        let children = try ProcessTable.descendants(of: run.pid)
        #expect(children.count > 5)
        kill(withItsGroup ? -run.pid : run.pid, SIGKILL)
        #expect(await run.waitUntilGone(seconds: 10))
        try await expectNothingLeft(of: children)
    }

    @Test("A terminal that is closed during the second run of a suite ends it, with the table so far", .long)
    func interruptedSuite() async throws {
        // With a shorter ttl, clients that get no CPU cannot take a lock in time, and the first run fails.
        let suite = try await start("suite", ttl: "1s", "quick", "--duration", "1s")
        #expect(try await eventually(within: .seconds(90)) { try program.text().contains("\nmix ") })
        #expect(try await eventually { try ProcessTable.descendants(of: suite.pid).count > 12 })
        let children = try ProcessTable.descendants(of: suite.pid)
        kill(suite.pid, SIGHUP)
        #expect(await suite.waitUntilGone(seconds: 40))
        let output = try program.text()
        // If the first run fails all the same, that counts more; `SuiteRowTests` has every case.
        #expect(suite.exitCode == 3 || suite.exitCode != 0 && !output.contains(/\nmix +valid/), "\(output)")
        #expect(
            output.contains(/\nline +unknown/) && output.contains("\ninterrupted\n") && !output.contains("\noutside "), "\(output)"
        )
        try await expectNothingLeft(of: children)
    }
}
