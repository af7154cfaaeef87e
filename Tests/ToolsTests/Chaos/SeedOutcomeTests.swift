import ArgumentParser
import RedlockHistory
import RedlockSimulation
import TestSupport
import Testing

@testable import RedlockChaos

/// `CommandTests` checks that the digest does not depend on the number of workers.
@Suite(.takesTurns) struct SeedOutcomeTests {
    @Test("However many workers share the seeds, the same seed is the first that fails", .long)
    func firstFailure() async {
        var failures: [[UInt64]] = []
        for workers in [1, 3] {
            let outcome = await SeedOutcome(count: 96, workers: workers) { Simulation(seed: $0, mutant: .missingScriptCounted).run() }
            #expect(outcome.failures.first?.conclusion == .unsafe)
            failures.append(outcome.failures.map(\.seed))
        }
        #expect(failures[0] == failures[1] && failures[0].count == 1)
    }

    @Test func `a night goes on after failing seeds, lists them all, and fails by the worst`() async throws {
        let command = try RedlockChaos.parseAsRoot(Nightly.parse([]).seedArguments)
        let simulate = try #require(command as? Simulate)
        var options = SimulationOptions()
        options.faults = [.deleteKeys]
        options.faultCount = 6
        let outsideTheModel = await Simulation(seed: 5, options: options).runAside()
        let violation = await Simulation(seed: 2, mutant: .acquireOverwrites).runAside()
        let outcome = await SeedOutcome(count: 30, workers: 2, stopsAtFailure: !simulate.keepGoing) {
            $0 < 30 ? outsideTheModel : violation
        }
        #expect(outcome.text.contains("30 failed") && outcome.text.contains("2 (mutual exclusion)"), "\(outcome.text)")
        #expect(outcome.worstFailure?.seed == 2 && outcome.exitCode == ExitCode(1))
    }

    @Test("A mutant that no seed noticed was not caught, whether or not one should have, nor was one whose seed fails without it")
    func mutants() {
        for mutant in [Mutant.noDrift, .raiseWithoutKeyCheck] { #expect(!MutantTable.Row(mutant: mutant).isCaught) }
        #expect(MutantTable.Row(mutant: .noDrift, seed: 7).isCaught)
        #expect(!MutantTable.Row(mutant: .noDrift, seed: 7, controlIsClean: false).isCaught)
    }

    @Test("A time that is over ends the run, and not before a seed was run")
    func minutes() async {
        let outcome = await SeedOutcome(count: nil, minutes: 0.02, workers: 2) { Simulation(seed: $0).run() }
        #expect(outcome.seeds > 0 && outcome.failures.isEmpty && outcome.exitCode == nil && outcome.elapsed >= .seconds(1))
    }
}
