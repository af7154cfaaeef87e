import Foundation
import RedisServers
import RedlockSimulation
import TestSupport
import Testing

/// The proof itself is a check of its own in `.ci/test`.
@Suite(.takesTurns, .long) struct ProofTests {
    /// That the code that ships takes only proved steps is a test of its seeds (`SeedTests`).
    @Test(
        "Code without a rule takes steps that are not in the proof",
        arguments: [
            Mutant.shorterTTLOnTheWire, .noQuarantine, .tokenReused, .extendShortens, .acquireOverwrites, .releaseWithoutCompare,
            .counterNotStored, .floorNotRaised,
        ])
    func mutant(mutant: Mutant) async throws {
        let result = await aside { Simulation(seed: 1, mutant: mutant).run(notingSteps: true) }
        let outcome = try await Proof.check([result])
        #expect(outcome.status == 1 && outcome.output.contains("is not a step"), "\(mutant.sentence): \(outcome.output)")
    }
}

enum Proof {
    /// Compares runs with the proof in `Fixtures/proof`.
    static func check(_ results: [SimulationResult]) async throws -> (status: Int32, output: String) {
        let file = FileManager.default.temporaryDirectory.appending(path: "redlock-steps-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(at: file) }
        try results.map(\.stepLines).joined().write(to: file, atomically: true, encoding: .utf8)
        let script = Repository.root.appending(path: "Fixtures/proof/run").path
        let result = try await CapturedProcess(script, ["check.py", file.path]).result
        return (result.status, result.output + result.errors)
    }
}
