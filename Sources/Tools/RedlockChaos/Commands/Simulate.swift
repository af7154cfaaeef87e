import ArgumentParser
import CommandOutput
import Foundation
import RedlockCore
import RedlockHistory
import RedlockSimulation

struct Simulate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run the production code under random faults in virtual time.",
        usage: "redlock-chaos simulate [<options>]",
        discussion: """
            Each seed defines one run, with a few processes, a few nodes and dozens of faults. With the same compiler, a seed produces \
            the same run on every machine and with any number of workers. The command stops at the first failing seed, and prints how to \
            replay it.

            A mutant is the library with one rule deliberately removed. A working checker must detect the resulting failure. --mutants \
            lists the mutants' names.

            After a signal, the command reports the seeds that it has run so far.

            EXIT STATUS
              0   All seeds passed.
              1   A safety guarantee was violated.
              3   Locking made no progress, for example after the faults had ended.
              4   A run violated an assumption of the library or crashed, or a mutant
                  wasn't detected.
            \(HelpList.signalStatus)
            """)

    @Option("The number of seeds to run", 1...1_000_000_000_000)
    var seeds = 10_000

    @Option("The first of the consecutive seeds", 0...UInt64(Int64.max))
    var from: UInt64 = 1

    @Option("Run for this many minutes, ignoring --seeds", 0...525_600)
    var minutes: Double?

    @Option("The number of seeds to run in parallel. This doesn't affect the results", 1...64)
    var workers = ProcessInfo.processInfo.activeProcessorCount

    @Flag(help: "Print one line of JSON instead of text.")
    var json = false

    @Flag(help: "Test every mutant, and show which checker detects it after how many seeds.")
    var mutants = false

    @Option(help: "Like --mutants, but test only this mutant.", transform: Mutant.named)
    var mutant: Mutant?

    @Option(help: "Keep all rules, but generate only the kind of run that would expose this mutant.", transform: Mutant.named)
    var focus: Mutant?

    @Option(
        name: .customLong("break"), help: "Use this mutant in every run, to see what a failure looks like.", transform: Mutant.named)
    var breaking: Mutant?

    @Option("Trap at this seed", 0...UInt64.max, visibility: .hidden)
    var trapAt: UInt64?

    @Flag(help: "Continue after a failure, and list all failing seeds.")
    var keepGoing = false

    func run() async throws {
        if mutants || mutant != nil {
            try await MutantTable.print(mutant.map { [$0] } ?? Mutant.simulated, workers: workers, json: json)
            return
        }
        let count = minutes == nil ? seeds : nil
        let options = (breaking.map { " --mutant \($0.rawValue)" } ?? "") + (focus.map { " --focus \($0.rawValue)" } ?? "")
        let outcome = await SeedOutcome(
            from: from, count: count, minutes: minutes, workers: workers, stopsAtFailure: !keepGoing, options: options
        ) { [trapAt, breaking, focus] seed in
            precondition(seed != trapAt, "told to trap")
            return Simulation(seed: seed, mutant: breaking, focus: focus).run()
        }
        print(json ? outcome.json : outcome.text)
        // Shrinking takes a while, and may be cut short.
        fflush(nil)
        if !json, let worst = outcome.worstFailure {
            let shrunk = await Interruption.abandoningComputation {
                Simulation(seed: worst.seed, mutant: breaking, focus: focus).shrunk().run().lines
            }
            if let shrunk { print((["\nwith only the faults that are needed:"] + shrunk).joined(separator: "\n")) }
            print("replay: redlock-chaos replay \(worst.seed)\(options) --shrink --timeline out.svg")
        }
        try Interruption.end(with: outcome.exitCode, isCutShort: outcome.interruption != nil)
    }
}

extension Mutant {
    static func named(_ name: String) throws -> Mutant {
        if let mutant = Mutant(rawValue: name) { return mutant }
        throw ValidationError(
            "there is no mutant \(Quoting.inMessage(name)); write one of \(allCases.map(\.rawValue).joined(separator: ", "))")
    }
}

extension Judgement.Conclusion {
    var exitCode: ExitCode? {
        switch self {
        case .clean: nil
        case .unsafe: ExitCode(1)
        case .notLive: ExitCode(3)
        case .outsideTheModel, .unknown: ExitCode(4)
        }
    }
}
