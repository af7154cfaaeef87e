import TestSupport
import Testing

@testable import RedlockSimulation

@Suite(.takesTurns) struct ExplorerTests {
    /// Small enough for a debug build.
    private static let quick: [Mutant] = [
        .noDrift, .extendShortens, .staleNowWhileExtending, .counterLogical, .singlePhaseFencing, .markOutlivesRestart, .lostKeyIgnored,
        .floorNotRead, .floorNotRaised,
    ]

    private func explore(_ scope: ExplorerScope) async -> Explorer.Outcome {
        await aside {
            var explorer = Explorer(scope, limit: 300_000)
            return explorer.run()
        }
    }

    @Test(
        "A rule left out has a counterexample", .long,
        arguments: ExplorerScope.broken.filter { $0.mutant.map(quick.contains) == true })
    func counterexample(scope: ExplorerScope) async {
        let outcome = await explore(scope)
        #expect(outcome.violation != nil, "\(scope.name) without \(scope.mutant?.rawValue ?? "")")
        #expect(!outcome.steps.isEmpty)
    }

    @Test("A small scope holds entirely", .long)
    func holds() async {
        let outcome = await explore(.drift)
        #expect(outcome.violation == nil && outcome.isComplete, "\(outcome.violation ?? "not finished"), \(outcome.states) states")
        #expect(outcome.grants > 0)
    }

    @Test("New servers grant nothing during their quarantine, and at once when they are admitted")
    func admission() async {
        let brief = ExplorerScope.admission.with { ($0.horizon, $0.crashes) = (1, 0) }
        #expect(await explore(brief).grants > 0)
        #expect(await explore(brief.with { $0.isAdmitted = false }).grants == 0)
    }

    @Test(
        "Taking clients and nodes for interchangeable leaves no state out", .long,
        arguments: [ExplorerScope.drift, .crash, .fencing.with { $0.clients = 2 }])
    func symmetry(scope: ExplorerScope) async {
        let small = scope.with { ($0.horizon, $0.inOrder, $0.hearsAtOnce) = (1, true, true) }
        let (few, all) = (await explore(small), await explore(small.with { $0.usesSymmetry = false }))
        #expect(few.isComplete && all.isComplete && few.violation == nil && all.violation == nil)
        #expect(few.allStates == all.states && few.states < all.states, "\(few.states) stand for \(few.allStates) of \(all.states)")
    }

    @Test("The explorer looks for a counterexample to each rule that seeds rarely miss")
    func unseeded() {
        let rules = ExplorerScope.broken.map(\.mutant)
        for mutant in Mutant.allCases where mutant.bound == nil { #expect(rules.contains(mutant), "\(mutant.rawValue)") }
    }
}
