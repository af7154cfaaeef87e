import ArgumentParser
import CommandOutput
import Foundation
import RedlockCore
import RedlockSimulation

struct Explore: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Model-check every ordering of events for a few clients and nodes.",
        usage: "redlock-chaos explore [<options>]",
        discussion: """
            A scope is a small number of clients, nodes and faults. With all safety rules in place, no ordering of events in a scope may \
            violate a guarantee. With one rule removed, the search must find a counterexample, which shows that the rule is necessary.

            Scopes are explored in parallel, one per core. States that differ only in the numbering of clients or nodes are visited \
            once. The ALIKE column counts those states separately.

            EXIT STATUS
              0   Every scope holds, and every removed rule has a counterexample.
              1   A scope with all rules in place doesn't hold.
              4   A counterexample wasn't found, or a scope reached --limit.
            \(HelpList.signalStatus)
            """)

    @Option(help: "Explore only this scope: \(ExplorerScope.all.map(\.name).joined(separator: ", ")).")
    var scope: String?

    @Option("The maximum number of states per scope", 1...1_000_000_000_000)
    var limit = 100_000_000

    @Option("The number of scopes to explore in parallel", 1...64)
    var workers = ProcessInfo.processInfo.activeProcessorCount

    @Flag(help: "Show the steps that lead to each counterexample.")
    var steps = false

    @Flag(help: "Print one line of JSON per scope.")
    var json = false

    func validate() throws {
        let names = ExplorerScope.all.map(\.name)
        guard let scope, !names.contains(scope) else { return }
        throw ValidationError("there is no scope \(Quoting.inMessage(scope)); write one of \(names.joined(separator: ", "))")
    }

    func run() async throws {
        let scopes = (ExplorerScope.all + ExplorerScope.broken).filter { scope == nil || $0.name == scope }
        let progress = Count(of: nil, "states")
        let start = ContinuousClock.now
        let explored = await concurrently(scopes, atMost: workers) { candidate in
            await Interruption.abandoningComputation {
                let start = ContinuousClock.now
                var explorer = Explorer(candidate, limit: limit) { progress.add($0) }
                return Row(outcome: explorer.run(), elapsed: .now - start)
            }
        }
        let rows = explored.compactMap(\.self)
        progress.finish()
        var table = Table("SCOPE", "RULES", "VERDICT", .right("STATES"), .right("ALIKE"), .right("STEPS"), .right("TIME"))
        for row in rows { table.add(row.cells) }
        let lines = table.lines()
        if !json { print(lines[0]) }
        for (line, row) in zip(json ? rows.map(\.json) : Array(lines.dropFirst()), rows) {
            print(line)
            if steps { for step in row.outcome.steps { print("    \(step)") } }
        }
        if !json {
            let states = rows.reduce(0) { $0 + $1.outcome.states }
            print("\(rows.count) scopes, \(states) states, \((.now - start).text)")
        }
        let code = rows.compactMap(\.exitCode).min { $0.rawValue < $1.rawValue }
        try Interruption.end(with: code, isCutShort: rows.count < scopes.count)
    }

    struct Row: Sendable {
        let outcome: Explorer.Outcome
        let elapsed: Duration

        var exitCode: ExitCode? {
            if outcome.scope.mutant == nil, outcome.violation != nil { return ExitCode(1) }
            if outcome.scope.mutant != nil && outcome.violation == nil || !outcome.isComplete { return ExitCode(4) }
            return nil
        }

        private var verdict: String { outcome.violation ?? (outcome.isComplete ? "holds" : "not finished") }

        var cells: [String] {
            [
                outcome.scope.name, outcome.scope.mutant.map { "without \($0.rawValue)" } ?? "all rules", verdict, "\(outcome.states)",
                "\(outcome.allStates)", "\(outcome.transitions)", elapsed.text,
            ]
        }

        var json: String {
            "{\"scope\":\"\(outcome.scope.name)\",\"mutant\":\(outcome.scope.mutant.map { "\"\($0.rawValue)\"" } ?? "null"),"
                + "\"violation\":\(outcome.violation.map { "\"\($0)\"" } ?? "null"),\"complete\":\(outcome.isComplete),"
                + "\"states\":\(outcome.states),\"alike\":\(outcome.allStates),\"transitions\":\(outcome.transitions),"
                + "\"grants\":\(outcome.grants),\"milliseconds\":\(elapsed.milliseconds)}"
        }
    }
}
