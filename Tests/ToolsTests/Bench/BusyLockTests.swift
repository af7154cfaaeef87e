import CommandOutput
import Foundation
import TestSupport
import Testing

@testable import RedisServers
@testable import RedlockBench

/// What the benchmark counts on one busy lock, and which peers take part.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct BusyLockTests {
    /// Repeats short turns until one meets the condition. On a busy machine, a turn can end before any client has run.
    private func firstTrial(of lock: BusyLock, where condition: (Trial) -> Bool) async throws -> Trial {
        while true {
            try Task.checkCancellation()
            let trial = try await lock.contend(seconds: 0.05)
            if condition(trial) { return trial }
        }
    }

    @Test func `a lock that lets everybody in has overlaps, which the next turn still reports`() async throws {
        let lock = BusyLock(clientCount: 16) { _, body in try await body() }
        let warmUp = try await firstTrial(of: lock) { $0.overlaps ?? 0 > 0 }
        #expect(try await lock.contend(seconds: 0).overlaps == warmUp.overlaps)
    }

    @Test func `successive holds are no overlaps`() async throws {
        let lock = BusyLock(clientCount: 1) { _, body in
            _ = try await body()
            return try await body()
        }
        let trial = try await firstTrial(of: lock) { !$0.samples.isEmpty }
        #expect(trial.overlaps == 0 && trial.failures == 0)
    }

    @Test func `holds before and after a turn are no cycles`() async throws {
        let lock = BusyLock(clientCount: 1) { _, body in try await body() }
        let trial = try await lock.contend(seconds: 0, after: .milliseconds(50))
        #expect(trial.cycles == 0 && trial.samples.count <= 1)
    }

    @Test func `a client whose calls all fail has one wait and no cycle`() async throws {
        let lock = BusyLock(clientCount: 1) { _, _ in throw ToolFailure("busy") }
        let trial = try await firstTrial(of: lock) { !$0.samples.isEmpty }
        #expect(trial.samples.count == 1 && trial.holds == [0] && trial.cycles == 0)
        #expect(Metric.failures.value(trial) >= 1)
        #expect(try await lock.contend(seconds: 0).failures == 0)
    }

    @Test("One turn with an overlap, or without the check, fails the run", arguments: [0, 1, nil] as [Int?])
    func verdict(overlaps: Int?) {
        let bench = Bench(isQuick: true)
        bench.reportBusyLock("4 clients", of: [0, overlaps, 0].map { Trial(overlaps: $0, holds: [9, 0, 1, 2]) })
        #expect(bench.results.hasFailed == (overlaps != 0))
        #expect(bench.results.figures.first { $0.quantity == Metric.served.name }?.value.median == 0.75)
    }

    @Test func `a driver that knows only free locks is left out, and does not fail the run`() async throws {
        let folder = try TemporaryDirectory()
        let common = #""cycles": 0, "seconds": 1, "clientCPU": 0, "samples": []"#
        let drivers = [
            (name: "ignores", script: #"echo '{\#(common), "holds": []}'"#),
            (name: "refuses", script: "exit 1"),
            (name: "busy", script: #"[ "$*" = '2 0.001 0.1 7' ] && echo '{\#(common), "holds": [0, 0], "overlaps": 0}'"#),
        ]
        for driver in drivers {
            try folder.save("#!/bin/sh\n\(driver.script)\n", as: driver.name)
            try FileManager.default.setAttributes([.posixPermissions: 0o700], ofItemAtPath: folder.file(driver.name))
        }
        let bench = Bench(isQuick: true, peerPrograms: drivers.map { folder.file($0.name) })
        let programs = await bench.programsWithBusyLock(ports: ["7"])
        #expect(programs == [folder.file("busy")])
        #expect(bench.results.notes.count == 2 && !bench.results.hasFailed)
    }
}
