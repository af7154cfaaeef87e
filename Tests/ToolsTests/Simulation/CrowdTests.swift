import RedlockCore
import RedlockHistory
import TestSupport
import Testing

@testable import RedlockSimulation

/// Many clients that take turns at one lock.
@Suite(.takesTurns) struct CrowdTests {
    @Test("after a stall of busy servers, the lock resumes, and few clients have connected again", .long, arguments: [1 as UInt64, 2, 3])
    func stall(seed: UInt64) async {
        var random = PRNG(seed: seed)
        let options = SimulationOptions.crowd(drawing: &random)
        let result = await Simulation(seed: seed, options: options).runAside()
        #expect(result.judgement.conclusion == .clean, "\(result.judgement.evidence)")
        #expect(result.statistics.losses == 0)
        // Each client needs two connections to each node.
        #expect(result.statistics.connections <= options.processes * options.nodes * 3, "\(result.statistics)")
    }

    @Test("waiters and holders whose connections the network drops lose nothing, and report no outage", arguments: [nil, 0] as [Int64?])
    func deadFlows(waitingForNodes: Int64?) async {
        var options = SimulationOptions()
        options.workload = .queue
        options.processes = 4
        options.maxTTL = 4_000_000_000
        options.shortestTTL = options.maxTTL
        options.hostile = 40_000_000_000
        options.waitingForNodes = waitingForNodes
        let faults = (1...8).map { Fault(kind: .forget, at: Int64($0) * options.maxTTL, lasts: 1, process: $0 % 4, node: 0) }
        let result = await Simulation(seed: 1, options: options, faults: faults).runAside()
        #expect(result.judgement.conclusion == .clean, "\(result.judgement.evidence)")
        #expect(result.statistics.grants > 20 && result.statistics.losses == 0)
        let outages = result.history.operations.filter { $0.what == .reportsOutage && $0.at.nanoseconds >= faults[0].at }
        #expect(outages.isEmpty)
    }

    @Test("some seeds are crowds")
    func drawn() {
        #expect((1...2_000).contains { Simulation(seed: $0).options.workload == .crowd })
    }
}
