import RedlockHistory
import TestSupport
import Testing

@testable import RedlockSimulation

/// Many processes and all nodes on one machine that has too little CPU for them.
@Suite(.takesTurns) struct BusyMachineTests {
    /// Everything stands still most of the time, and runs for a few milliseconds in between.
    private static func simulation(seed: UInt64) -> Simulation {
        var options = SimulationOptions()
        (options.processes, options.nodes, options.maxTTL, options.shortestTTL) = (12, 3, 10_000_000_000, 10_000_000_000)
        (options.hostile, options.cancels, options.overstays) = (20_000_000_000, 0, 0)
        var faults: [Fault] = []
        for turn in 0..<Int64(50) {
            for process in 0..<options.processes {
                let at = turn * 400_000_000 + Int64(process) * 7_000_000
                faults.append(Fault(kind: .pause, at: at, lasts: 385_000_000, process: process, node: 0))
            }
            for node in 0..<options.nodes {
                let at = turn * 400_000_000 + Int64(node) * 90_000_000
                faults.append(Fault(kind: .freeze, at: at, lasts: 385_000_000, process: 0, node: node))
            }
        }
        faults.sort { $0.at < $1.at }
        return Simulation(seed: seed, options: options, faults: faults)
    }

    @Test(
        "a busy machine makes clients slow, but does not let them connect again and again",
        arguments: LongChecks.cases(1...3 as ClosedRange<UInt64>))
    func connections(seed: UInt64) async {
        let result = await Self.simulation(seed: seed).runAside()
        #expect(result.judgement.conclusion == .clean, "\(result.judgement.evidence)")
        #expect(result.statistics.grants > 20)
        // One for requests and one for messages, and a few that were replaced.
        #expect(result.statistics.connections <= 12 * 3 * 4, "\(result.statistics)")
    }
}
