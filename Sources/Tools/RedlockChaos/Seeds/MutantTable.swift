import ArgumentParser
import CommandOutput
import RedlockHistory
import RedlockSimulation

/// Simulates each mutant, which omits one safety rule, and prints which checker caught it after how many seeds.
struct MutantTable {
    struct Row: Sendable {
        let mutant: Mutant
        /// The first seed that caught the mutant, or nil if no seed within its bound did.
        var seed: UInt64?
        var checker = ""
        /// Whether the same seed passes with the rule in place.
        var controlIsClean = true

        var isCaught: Bool { seed != nil && controlIsClean }

        var cells: [String] {
            [
                mutant.rawValue, mutant.sentence, checker, seed.map { "\($0)" } ?? "NOT CAUGHT",
                mutant.bound.map { "\($0)" } ?? "10000, left to the explorer", controlIsClean ? "" : "BUT THE SEED FAILS WITHOUT IT TOO",
            ]
        }

        var json: String {
            "{\"mutant\":\"\(mutant.rawValue)\",\"checker\":\"\(checker)\",\"seeds\":\(seed.map { "\($0)" } ?? "null"),\"bound\":\(mutant.bound.map { "\($0)" } ?? "null")}"
        }
    }

    static func print(_ mutants: [Mutant], workers: Int, json: Bool) async throws {
        let tried = await concurrently(mutants, atMost: workers) { mutant in await Interruption.abandoningComputation { row(mutant) } }
        let rows = tried.compactMap(\.self)
        var table = Table("RULE LEFT OUT", "MEANING", "NOTICED BY", .right("SEED"), .right("OF"), "")
        for row in rows { table.add(row.cells) }
        for line in json ? rows.map(\.json) : table.lines() { Swift.print(line) }
        let caught = rows.count(where: \.isCaught)
        if !json { Swift.print("\(caught) of \(rows.count) mutants caught within their bounds") }
        try Interruption.end(with: caught < rows.count ? ExitCode(4) : nil, isCutShort: rows.count < mutants.count)
    }

    private static func row(_ mutant: Mutant) -> Row {
        for seed in 1...UInt64(mutant.bound ?? 10_000) {
            let result = Simulation(seed: seed, mutant: mutant).run()
            guard result.judgement.conclusion == .unsafe || result.judgement.conclusion == .notLive else { continue }
            let control = Simulation(seed: seed, options: result.simulation.options, faults: result.simulation.faults).run()
            return Row(
                mutant: mutant, seed: seed, checker: result.judgement.violated?.checker ?? "",
                controlIsClean: control.judgement.conclusion == .clean)
        }
        return Row(mutant: mutant)
    }
}
