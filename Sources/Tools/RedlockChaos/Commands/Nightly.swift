import ArgumentParser
import CommandOutput
import Foundation

struct Nightly: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run the model checker, the simulator and, optionally, tests on real servers.",
        usage: "redlock-chaos nightly [<options>]",
        discussion: """
            Runs `explore`, `simulate --mutants` and `simulate --minutes`, in that order. With --suite, it then runs `suite` and \
            `heirs`. The simulation continues after a failure, and lists all failing seeds. A final table shows the result of each \
            command.

            The exit status is the most severe status of those commands.
            \(HelpList.signalStatus)
            """)

    @Option("How many minutes to spend on random seeds", 0...525_600)
    var minutes = 60.0

    @Option("The first random seed", 0...UInt64(Int64.max))
    var from: UInt64 = 1

    @Option(help: "Also run this suite on real servers.")
    var suite: Suite.Size?

    /// A seed that fails only in liveness must not end the search for a violation of safety.
    var seedArguments: [String] { ["simulate", "--minutes", "\(minutes)", "--from", "\(from)", "--keep-going"] }

    func run() async throws {
        var parts = [
            ("every possible order in small scopes", ["explore"]),
            ("rules left out, one at a time", ["simulate", "--mutants"]),
            ("random seeds for \(minutes) min", seedArguments),
        ]
        if let suite {
            let heirSeeds = suite == .full ? 400 : 4
            parts.append(("real servers under chaos, suite \(suite.rawValue)", ["suite", suite.rawValue]))
            parts.append(("heirs on real servers, \(heirSeeds) seeds", ["heirs", "--seeds", "\(heirSeeds)", "--from", "\(from)"]))
        }
        var rows: [(name: String, code: ExitCode?, elapsed: Duration, isOfSuite: Bool)] = []
        for (name, arguments) in parts where !Interruption.hasCome {
            print("\n\(name)")
            // A log that reads from a pipe shows the previous part's result now, and not after this part's hour.
            fflush(nil)
            let start = ContinuousClock.now
            var code: ExitCode?
            do {
                var command = try RedlockChaos.parseAsRoot(arguments)
                if var command = command as? any AsyncParsableCommand { try await command.run() } else { try command.run() }
            } catch let failure as ExitCode {
                code = failure
            }
            rows.append((name, code, start.duration(to: .now), ["suite", "heirs"].contains(arguments[0])))
        }
        print("")
        var table = Table("PROOF", "RESULT", .right("TIME"))
        for row in rows { table.add(row.name, Self.word(for: row.code), row.elapsed.text) }
        for (name, _) in parts.dropFirst(rows.count) { table.add(name, "not run", "–") }
        for line in table.lines() { print(line) }
        let finished = rows.filter { $0.code == nil || $0.code != Interruption.exitCode }
        let worst = Self.worst(finished.compactMap { row in row.code.map { ($0.rawValue, isOfSuite: row.isOfSuite) } })
        try Interruption.end(with: worst.map { ExitCode($0) }, isCutShort: finished.count < parts.count)
    }

    private static func word(for code: ExitCode?) -> String {
        guard let code else { return "passed" }
        return code == Interruption.exitCode ? "interrupted" : "FAILED (\(code.rawValue))"
    }

    /// Returns the most severe exit code. In descending order: a safety violation, a liveness failure, an inconclusive
    /// simulation or exploration, a harness failure, and an unknown result of a suite.
    static func worst(_ codes: [(code: Int32, isOfSuite: Bool)]) -> Int32? {
        func rank(_ code: Int32, _ isOfSuite: Bool) -> Int {
            // For a suite, the placeholders -1 rank its codes 2 and 3 behind the other commands' codes 3 and 4.
            let order: [Int32] = isOfSuite ? [1, -1, -1, 2, 3] : [1, 3, 4]
            // An unlisted code is a crash, and ranks with safety violations.
            return order.firstIndex(of: code) ?? 0
        }
        return codes.min { rank($0.code, $0.isOfSuite) < rank($1.code, $1.isOfSuite) }?.code
    }
}
