import RedlockHistory
import RedlockNodeModel
import TestSupport
import Testing

@testable import RedlockSimulation

/// Runs in which only the epochs of two of three voters change (F4c).
@Suite(.takesTurns) struct ReshardingTests {
    private func run(changingEpochsAt milliseconds: [Int64], mutant: Mutant? = nil) async -> SimulationResult {
        var random = PRNG(seed: 1)
        var options = SimulationOptions()
        options.useVoters(drawing: &random)
        options.upgradeServers(drawing: &random)
        options.deployment.preferredEndpoint = .hostname
        options.failoverDelay = 0
        options.processes = 1
        options.delayMin = 1_500_000
        options.delayMax = options.delayMin
        options.hostile = 17_000_000_000
        var faults: [Fault] = []
        for time in milliseconds {
            for node in 1...2 {
                var fault = Fault(kind: .failOver, at: time * 1_000_000, lasts: 1, process: 0, node: node)
                fault.failover.twist = .newEpoch
                faults.append(fault)
            }
        }
        return await Simulation(seed: 1, options: options, faults: faults, mutant: mutant).runAside()
    }

    @Test(.long) func `voters may pause if a new epoch holds up a lookup, and again for an epoch in that pause`() async {
        // The client begins a lookup every 1010 ms, so one of these changes falls into a lookup.
        let burst = Array(stride(from: Int64(2_500), through: 3_510, by: 5))
        let result = await run(changingEpochsAt: burst + [16_000])
        #expect(result.history.operations.contains { $0.what == .reportsOutage })
        #expect(result.judgement.conclusion == .clean, "\(result.judgement.evidence)")
    }

    @Test(.long) func `voters may not pause for an epoch that is found in time`() async {
        let result = await run(changingEpochsAt: [2_500], mutant: .everyEpochPauses)
        #expect(result.judgement.conclusion == .notLive)
    }
}
