import TestSupport
import Testing

@testable import RedlockChaos

/// Runs the whole baseline matrix on real servers. Its hundreds of clients keep the threads that all clients share busy.
@Suite(.takesTurns(alone: true), .timeLimit(.minutes(3))) struct BaselineRunTests {
    @Test func `every recipe shows its known failures, and redlock none`() async {
        let recipes = LongChecks.cases(Recipe.all, plain: [Recipe.none, .redlock])
        let matrix = await BaselineMatrix.run(recipes)
        #expect(matrix.cells.count == recipes.count * BaselineFault.allCases.count)
        for cell in matrix.cells {
            #expect(cell.asExpected, "\(cell.recipe), \(cell.fault.rawValue): \(cell.word): \(cell.reason)")
        }
        #expect(matrix.conclusion.exitCode == 0, "\(matrix.text)")
        #expect(matrix.text.split(separator: "\n").allSatisfy { $0.count <= 100 })
    }
}
