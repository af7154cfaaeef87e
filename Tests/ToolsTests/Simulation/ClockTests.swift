import RedlockCore
import RedlockHistory
import TestSupport
import Testing

@testable import RedlockSimulation

/// Clients that compete for one lock and use each lease to its end, while the clocks of all nodes go wrong.
@Suite(.takesTurns, .long) struct ClockTests {
    private static let second: Int64 = 1_000_000_000

    private func run(_ faults: [Fault], seed: UInt64, _ change: (inout SimulationOptions) -> Void) async -> SimulationResult {
        var options = SimulationOptions()
        options.maxTTL = 4 * Self.second
        options.shortestTTL = options.maxTTL
        options.hostile = 24 * Self.second
        options.processes = 3
        options.gainMax = 0
        options.hasNoWaitQueue = true
        options.retryCap = 20_000_000
        options.extendsItself = 0
        options.extendsByHand = 0
        options.overstays = 16
        change(&options)
        return await Simulation(seed: seed, options: options, faults: faults).runAside()
    }

    private func steps(by milliseconds: Int64, at seconds: Int64) -> [Fault] {
        (0..<3).map { Fault(kind: .stepClock, at: seconds * Self.second, lasts: 0, process: 0, node: $0, step: milliseconds * 1_000_000) }
    }

    @Test("Small steps give no second holder, and locks are granted meanwhile", arguments: 1...3)
    func smallSteps(seed: UInt64) async {
        let result = await run([4, 8, 12, 16, 20].flatMap { steps(by: 700, at: $0) }, seed: seed) { $0.clocksJump = true }
        #expect(result.judgement.conclusion == .clean, "\(result.judgement.evidence)")
        let meanwhile = result.history.leases.count { (6 * Self.second..<24 * Self.second).contains($0.grantedAt.nanoseconds) }
        #expect(meanwhile >= 3)
    }

    @Test("A step forward that is taken back gives no second holder", arguments: 1...3)
    func forwardAndBack(seed: UInt64) async {
        let faults = [4, 14].flatMap { steps(by: 60_000, at: $0) + steps(by: -60_000, at: $0 + 3) }
        let result = await run(faults, seed: seed) { $0.clocksJump = true }
        #expect(result.judgement.conclusion == .clean, "\(result.judgement.evidence)")
    }

    @Test("Clocks that are slewed by a twelfth from before any client connects give no second holder", arguments: 1...3)
    func slewed(seed: UInt64) async {
        let slew = Fault(kind: .correctClock, at: 0, lasts: 24 * Self.second, process: 0, node: 0, gain: 83_333)
        let result = await run([slew], seed: seed) { $0.clocksAreCorrected = true }
        #expect(result.judgement.conclusion == .clean, "\(result.judgement.evidence)")
        #expect(result.statistics.grants > 5)
    }
}
