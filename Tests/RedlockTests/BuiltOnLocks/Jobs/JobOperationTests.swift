import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// A job's limits, its reports of being overdue, and an operator's changes. In virtual time.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct JobOperationTests {
    private struct Broken: Error {}

    private static let startMs: Int64 = 1_800_000_000_000

    // MARK: Limits

    @Test func `a period gets no more attempts than its limit, on all machines together`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(200), limits: .init(attempts: 2)) { _ in throw Broken() }
            for machine in 0..<3 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(390))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.attempt) == [1, 2, 1, 2])
            #expect(try await deployment.record().isGivenUp)
            #expect(deployment.log.count("waits for its next period") == 2)
        }
    }

    @Test func `when the process of the last allowed attempt dies, another one says so`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(600), limits: .init(attempts: 1)) { _ in
                try await fleet.clock.sleep(for: .seconds(100))
            }
            for machine in 0..<2 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(50))
            #expect(deployment.log.count("no result") == 0)
            await deployment.crash(try #require(deployment.runs.first).machine)
            await fleet.advance(by: .seconds(200))
            try await deployment.stopAll()
            #expect(deployment.runs.count == 1)
            #expect(deployment.log.count("its limits allow no other") == 1)
        }
    }

    @Test func `a job that is deployed late waits for its next period, which an operator can see`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(200), limits: .init(startWithin: .seconds(30)))
            await fleet.advance(by: .seconds(100))
            for machine in 0..<2 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(50))
            let record = try await deployment.record()
            #expect(record.lastOutcome == nil && record.dueAtMs == Self.startMs + 200_000)
            await fleet.advance(by: .seconds(60))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.period) == [1] && deployment.runs.map(\.missedPeriods) == [0])
            #expect(deployment.log.count("overdue") == 0)
        }
    }

    @Test func `a period whose start has passed by too much is reported and missed`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(200), limits: .init(startWithin: .seconds(30)))
            try deployment.start(0)
            await fleet.advance(by: .seconds(190))
            await fleet.take("report", for: .seconds(60))
            await fleet.advance(by: .seconds(220))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.period) == [0, 2] && deployment.runs.map(\.missedPeriods) == [0, 1])
            #expect(deployment.log.count("its startWithin has passed") == 1)
        }
    }

    @Test func `a retry has the missed periods of the first attempt, which are reported once`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(60)) { if $0.period == 4, $0.attempt == 1 { throw Broken() } }
            try deployment.start(0)
            await fleet.advance(by: .seconds(10))
            try await deployment.stop(0)
            await fleet.advance(by: .seconds(235))
            for machine in 0..<2 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(30))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.missedPeriods) == [0, 3, 3])
            #expect(deployment.log.count("has missed periods") == 1)
        }
    }

    // MARK: Overdue

    @Test func `a job whose lock is held by other code says so, once`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(20))
            await fleet.take("report", for: .seconds(100))
            try deployment.start(0)
            await fleet.advance(by: .seconds(90))
            try await deployment.stopAll()
            #expect(deployment.log.count("no other lock may have the name of a job") == 1)
        }
    }

    @Test func `a job whose lock is in a cooldown says so`() async throws {
        try await withVirtualClient(seeds: 0..<2) { fleet, cron in
            try await cron.withLock("report", options: .extending(atLeast: .seconds(13 * 3600))) {}
            let deployment = JobDeployment(fleet, period: .seconds(20))
            try deployment.start(0)
            await fleet.advance(by: .seconds(30))
            try await deployment.stopAll()
            #expect(deployment.log.count("end the cooldown with") == 1)
        }
    }

    @Test func `a run that hangs is reported by its own process and by the others, and a long one within its period is not`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(60)) { _ in try await fleet.clock.sleep(for: .seconds(100_000)) }
            for machine in 0..<2 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(85))
            #expect(deployment.log.count("overdue") == 0)
            await fleet.advance(by: .seconds(100))
            #expect(deployment.log.count("set maximumHold") == 2)
            #expect(deployment.log.count("in this process") == 1)
            try await deployment.stopAll()
        }
    }

    @Test func `a job that an outage delays says that it is overdue`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(60))
            try deployment.start(0)
            await fleet.advance(by: .seconds(10))
            await fleet.kill(node: 1)
            await fleet.advance(by: .seconds(75))
            #expect(deployment.log.count("overdue") == 0)
            await fleet.advance(by: .seconds(30))
            try await deployment.stopAll()
            #expect(deployment.log.count("a job is overdue") == 1)
        }
    }

    // MARK: An operator's changes

    @Test func `a record from a clock that was ahead is reported, and its repair holds against running processes`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(10))
            await fleet.stepClocks(by: .seconds(3600))
            for machine in 0..<2 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(5))
            await fleet.stepClocks(by: .seconds(-3600))
            await fleet.advance(by: .seconds(100))
            #expect(deployment.completedPeriods == [360])
            #expect(deployment.log.count("redlock jobs NAME --repair") == 2)

            try await deployment.change(.repair)
            await fleet.advance(by: .seconds(60))
            try await deployment.stopAll()
            #expect(deployment.completedPeriods.suffix(4) == [13, 14, 15, 16])
            #expect(try await deployment.record().lastSuccessMs.map { $0 / 10_000 } == Self.startMs / 10_000 + 16)
        }
    }

    @Test func `a requested run happens once, in the latest period, whatever the limits`() async throws {
        try await inEachOrder(seeds: 0..<3) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(300), limits: .init(startWithin: .seconds(10), attempts: 1))
            #expect(try await deployment.change(.runNow) == .noSuchJob)
            for machine in 0..<3 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(200))
            try await deployment.change(.runNow)
            await fleet.advance(by: .seconds(25))
            #expect(deployment.runs.count == 2)
            await fleet.advance(by: .seconds(100))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.periodStart.components.seconds) == [0, 0, 300])
            #expect(deployment.runs.allSatisfy { $0.attempt == 1 && $0.missedPeriods == 0 })
        }
    }

    @Test func `a job that is retired during a run stays so, also after the nodes lose it, until a run is requested`() async throws {
        try await inEachOrder(seeds: 0..<3) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(30)) { _ in try await fleet.clock.sleep(for: .seconds(10)) }
            for machine in 0..<2 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(5))
            try await deployment.change(.retire)
            await fleet.advance(by: .seconds(60))
            for node in 1...3 { await fleet.wipe(node: node) }
            await fleet.advance(by: .seconds(60))
            let record = try await deployment.record()
            #expect(record.isRetired && record.lastOutcome == .completed && deployment.runs.count == 1)
            #expect(deployment.log.count("a job is retired") == 2)

            try await deployment.change(.runNow)
            await fleet.advance(by: .seconds(70))
            try await deployment.stopAll()
            #expect(deployment.completedPeriods.contains(6))
        }
    }

    @Test func `a request adds one attempt to a period that has used up its own`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(300), limits: .init(attempts: 2)) { _ in throw Broken() }
            for machine in 0..<2 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(100))
            try await deployment.change(.runNow)
            await fleet.advance(by: .seconds(300))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.period) == [0, 0, 0, 1, 1])
        }
    }

    @Test func `a job that is resumed does not repeat the run of its period`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(200))
            try deployment.start(0)
            for change in [JobChange.retire, .resume] {
                await fleet.advance(by: .seconds(50))
                try await deployment.change(change)
            }
            await fleet.advance(by: .seconds(150))
            try await deployment.stopAll()
            #expect(deployment.completedPeriods == [0, 1])
        }
    }

    @Test func `a change without a quorum fails, and says that nothing has changed`() async throws {
        try await withVirtualClient(seeds: 0..<1) { fleet, redlock in
            for node in 1...2 { await fleet.kill(node: node) }
            let error = await #expect(throws: RedlockError.self) { try await redlock.change(job: "report", .retire, waiting: .seconds(3)) }
            #expect(error?.code == .unreachable && error?.message.contains("was not changed") == true)
        }
    }

    // MARK: Names

    @Test func `a client warns of two calls with one name, but not of one after the other`() async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            for names in [["single"], ["single"], ["double", "double"]] {
                try await withThrowingTaskGroup(of: Void.self) { group in
                    for name in names { group.addTask { try await redlock.every(.seconds(60), name) {} } }
                    await fleet.advance(by: .seconds(1))
                    group.cancelAll()
                    try await group.waitForAll()
                }
            }
            #expect(log.lines.filter { $0.contains("have one name") }.map { $0.contains("double") } == [true])
            await redlock.shutdown()
        }
    }

    @Test func `a lock with the key of a job's record gets a warning, and keeps its holder`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(200))
            let redlock = try Redlock(configuration: fleet.configuration, logger: deployment.log.logger)
            let lease = try await redlock.acquire("redlock.job:report", ttl: .seconds(10), options: .extending)
            try deployment.start(0)
            await fleet.advance(by: .seconds(90))
            #expect(lease.isValid && deployment.runs.isEmpty)
            #expect(deployment.log.count("are for the records of jobs") == 1)
            #expect(deployment.log.count("a lock has the key of the job's record") > 0)
            await lease.release()
            await fleet.advance(by: .seconds(30))
            try await deployment.stopAll()
            await redlock.shutdown()
            #expect(deployment.completedPeriods == [0])
        }
    }

    @Test func `a run is fenced with the token of its lease`() async throws {
        try await withVirtualClient(seeds: 0..<1) { fleet, redlock in
            let matches = Shared<[Bool]>([])
            async let _ = redlock.every(.seconds(60), "report") { (run: Redlock.JobRun) in
                let token: UInt64 = (run as any Fenced).fencingToken
                matches.withLock { $0.append(token > 0 && token == run.lease.fencingToken) }
            }
            await fleet.advance(by: .seconds(1))
            #expect(matches.withLock { $0 } == [true])
        }
    }
}
