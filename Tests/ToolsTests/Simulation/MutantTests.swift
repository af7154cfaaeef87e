import RedlockHistory
import RedlockSimulation
import TestSupport
import Testing

@Suite(.takesTurns) struct MutantTests {
    @Test(
        "A rule left out around the client is noticed within its bound, and by nothing but its absence", .long,
        arguments: Mutant.simulated.filter { $0.bound ?? .max <= 20 })
    func caught(mutant: Mutant) async throws {
        let bound = try #require(mutant.bound)
        for seed in 1...UInt64(bound) {
            let simulation = Simulation(seed: seed, mutant: mutant)
            let conclusion = await simulation.runAside().judgement.conclusion
            guard conclusion == .unsafe || conclusion == .notLive else { continue }
            let control = await Simulation(seed: seed, options: simulation.options, faults: simulation.faults).runAside()
            #expect(control.judgement.conclusion == .clean, "seed \(seed) fails without the mutant too")
            return
        }
        Issue.record("\(mutant.rawValue) (\(mutant.sentence)) survived \(bound) seeds")
    }

    @Test("A name that leads to a former primary for longer than its URL says gives a lock to two holders", .long)
    func nameOutlastsDelay() async throws {
        for seed in try 1...UInt64(#require(Mutant.nameOutlastsDelay.bound)) {
            let result = await Simulation(seed: seed, mutant: .nameOutlastsDelay).runAside()
            if result.judgement.violated?.checker == "mutual exclusion" { return }
        }
        Issue.record("no run had two holders")
    }

    @Test("Whatever the focus, no node forgets anything in runs without a quarantine")
    func withoutQuarantine() {
        let all = Mutant.allCases.flatMap { focus in (1...300).map { Simulation(seed: $0, focus: focus).options } }
        let runs = all.filter(\.savesEveryWrite)
        #expect(runs.contains(where: \.clocksJump) && runs.contains(where: \.clocksAreCorrected))
        #expect(runs.allSatisfy { !$0.faults.contains(.amnesia) && !$0.faults.contains(.powerCut) })
    }
}
