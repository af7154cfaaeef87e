import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A completed run is not repeated, whatever happens to the nodes or the schedule. In virtual time.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct JobSafetyTests {
    private static func failingOver(_ fleet: TestFleet, maxTTL: Duration = .seconds(60)) -> RedlockConfiguration {
        var configuration = fleet.configuration
        configuration.failover = .seconds(1)
        configuration.maxTTL = maxTTL
        return configuration
    }

    @Test(arguments: LongChecks.cases([35, 70, 125, 400]))
    func `a run that completes while the only node is frozen is not repeated`(frozenSeconds: Int) async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<3) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(3600)) { _ in try await fleet.clock.sleep(for: .seconds(10)) }
            for machine in 0..<3 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(5))
            await fleet.pause(node: 1)
            await fleet.advance(by: .seconds(frozenSeconds))
            await fleet.resume(node: 1)
            try deployment.start(3)
            await fleet.advance(by: .seconds(100))
            try await deployment.stopAll()
            #expect(deployment.runs.count == 1 && deployment.completedPeriods == [0])
        }
    }

    @Test(arguments: LongChecks.cases([10, 50, 200], plain: [200]))
    func `a run that completes while the primary is dead is not repeated after the failover`(deadSeconds: Int) async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<3) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(3600), configuration: Self.failingOver(fleet)) { _ in
                try await fleet.clock.sleep(for: .seconds(10))
            }
            for machine in 0..<3 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(5))
            await fleet.kill(node: 1)
            await fleet.advance(by: .seconds(deadSeconds))
            try await fleet.failOver(node: 1)
            await fleet.advance(by: .seconds(200))
            try await deployment.stopAll()
            #expect(deployment.runs.count == 1 && deployment.completedPeriods == [0])
        }
    }

    @Test(arguments: LongChecks.cases([4, 60]))
    func `a completion that a failover loses is stored again during the pause`(maxTTL: Int) async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<3) { fleet in
            let configuration = Self.failingOver(fleet, maxTTL: .seconds(maxTTL))
            let deployment = JobDeployment(fleet, period: .seconds(3600), configuration: configuration)
            try deployment.start(0)
            await fleet.advance(by: .seconds(4))
            try await fleet.failOver(node: 1)
            try deployment.start(1)
            // The only process that knows is gone before the pause ends.
            await fleet.advance(by: .seconds(maxTTL))
            try await deployment.stop(0)
            await fleet.advance(by: .seconds(200))
            try await deployment.stopAll()
            #expect(deployment.runs.count == 1)
        }
    }

    @Test func `a run across a planned failover is not repeated, and the next one is on time`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<3) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(30), configuration: Self.failingOver(fleet)) { run in
                try await fleet.clock.sleep(for: .seconds(3))
                if run.period == 0 { try await fleet.failOverAsPlanned(node: 1) }
            }
            for machine in 0..<2 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(40))
            try await deployment.stopAll()
            #expect(deployment.runs.count == 2 && deployment.completedPeriods == [0, 1])
        }
    }

    @Test func `a process that wakes with an old outcome does not replace a newer record`() async throws {
        try await inEachOrder(seeds: 0..<3) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(100)) { run in
                if run.machine == 0 { try await fleet.clock.sleep(for: .seconds(5)) }
            }
            try deployment.start(0)
            await fleet.advance(by: .seconds(3))
            try await deployment.freeze(0) {
                await fleet.advance(by: .seconds(100))
                try deployment.start(1)
                await fleet.advance(by: .seconds(20))
                try await deployment.stop(1)
            }
            await fleet.advance(by: .seconds(60))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.period) == [0, 1])
            #expect(try await deployment.record().periodStartMs == 1_800_000_100_000)
        }
    }

    @Test func `a job needs no scripts`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            await fleet.refuseScripts()
            var configuration = fleet.configuration
            configuration.usesScripts = false
            configuration.fencing = false
            let deployment = JobDeployment(fleet, period: .seconds(20), configuration: configuration)
            for machine in 0..<2 { try deployment.start(machine) }
            await fleet.advance(by: .seconds(50))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.period) == [0, 1, 2])
        }
    }

    @Test(arguments: [false, true])
    func `a moved offset repeats no run`(keepsOldProcess: Bool) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(240))
            try deployment.start(0)
            await fleet.advance(by: .seconds(30))
            if !keepsOldProcess { try await deployment.stop(0) }
            try deployment.start(1, offset: .seconds(10))
            await fleet.advance(by: .seconds(500))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.periodStart.components.seconds) == (keepsOldProcess ? [0, 240, 480] : [0, 250, 490]))
            #expect(deployment.runs.allSatisfy { $0.missedPeriods == 0 })
        }
    }

    @Test func `a shorter period applies at once, and invents no missed periods`() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let deployment = JobDeployment(fleet, period: .seconds(3600))
            try deployment.start(0)
            await fleet.advance(by: .seconds(205))
            try deployment.start(1, period: .seconds(10))
            await fleet.advance(by: .seconds(20))
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.periodStart.components.seconds) == [0, 200, 210, 220])
            #expect(deployment.runs.allSatisfy { $0.missedPeriods == 0 })
        }
    }
}
