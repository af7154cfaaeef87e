import ArgumentParser
import CommandOutput
import RedlockCore

struct Baseline: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Test common Redis locking recipes, and show where each one fails.",
        discussion: """
            Runs each recipe under each fault, on new Redis servers for every combination.

            Every recipe except redlock and redlock-failover has known failures. This command verifies that the harness detects them. \
            Otherwise, a passing result for redlock would prove nothing.

            Recipes: \(Recipe.all.map { $0.name }.joined(separator: ", ")).

            EXIT STATUS
              0   Every result was as expected.
              1   Redlock failed.
              2   The harness failed.
              3   A known failure wasn't detected, or an unexpected failure occurred.
              64  Invalid usage.
            \(HelpList.signalStatus)
            """)

    @Argument(help: "The recipes to test. (default: all)")
    var names: [String] = []

    @Flag(help: "Test all recipes. This is the default.")
    var all = false

    @Flag(help: "Print a JSON array with one object per recipe and fault.")
    var json = false

    func validate() throws {
        if all && !names.isEmpty { throw ValidationError("write names of recipes or --all, not both") }
        for name in names where !Recipe.all.contains(where: { $0.name == name }) {
            throw ValidationError(
                "there is no recipe \(Quoting.inMessage(name)); write one of \(Recipe.all.map { $0.name }.joined(separator: ", "))")
        }
    }

    func run() async throws {
        let chosen = names.isEmpty ? Recipe.all : Recipe.all.filter { names.contains($0.name) }
        let progress = ProgressLine()
        let matrix = try await progress.orHarnessFailure {
            await BaselineMatrix.run(chosen) { done, total, last in
                progress.show("\(done) of \(total): \(last.recipe), \(last.fault.rawValue): \(last.word)")
            }
        }
        print(json ? matrix.json : matrix.text)
        try Interruption.end(with: ExitCode(matrix.conclusion.exitCode), isCutShort: matrix.isCutShort)
    }
}
