import ArgumentParser
import CommandOutput
import Foundation

struct Suite: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run a series of chaos tests, and print a table of the results.",
        usage: "redlock-chaos suite <size> [<options>]",
        discussion: """
            The quick suite takes less than two minutes, and has four runs:
              - all faults that Redlock must tolerate
              - faults that target the wait queue
              - faults that violate an assumption
              - watched holders, and servers that return errors

            The full suite takes about an hour. It runs each fault alone, eleven combinations, 15 minutes of all faults that Redlock \
            must tolerate, and the failovers of each kind of node.

            `redlock-chaos help run` and `redlock-chaos help failover` describe the faults. After Ctrl-C, SIGTERM or SIGHUP, the suite \
            prints the results so far and exits.

            EXIT STATUS
            The first status that applies:
              1   A run violated a guarantee.
              2   The harness failed.
              3   A run's verdict is unknown, or a signal ended the suite.
              0   Every run is valid.
            """)

    enum Size: String, ExpressibleByArgument, CaseIterable { case quick, full }

    @Argument(help: "The suite to run.")
    var size: Size

    @Option("The seed of the first run. Later runs use consecutive seeds", 0...UInt64(Int64.max))
    var seed: UInt64 = 1

    @Option("How long each run injects faults, overriding the suite's own times", ClosedRange.upToADay, valueName: "duration")
    var duration: Duration?

    @OptionGroup var options: RunOptions

    func run() async throws {
        let output = options.output
        let folder = ReportFolder(output.folder)
        let runs = try parts.enumerated().map { index, part in
            let name = String(format: "%02d", index + 1) + "-" + part.name.replacing(" ", with: "-")
            return (title: part.name, folderName: name, plan: try plan(part, seed: seed + UInt64(index), folder: "\(folder.path)/\(name)"))
        }
        try await ProgressLine().orHarnessFailure {
            // Also removes the verdicts of runs that this suite may not reach.
            try folder.prepare(needing: runs.map(\.folderName).contains)
            for run in runs { try run.plan.refuseUsersFiles() }
        }
        var rows: [SuiteRow] = []
        for (index, run) in runs.enumerated() where !Interruption.hasCome {
            _ = folder.claimFolder(run.folderName)
            let row = await row(run.title, run.plan)
            if index == 0, !output.json { print(SuiteRow.titles) }
            print(output.json ? row.json() : row.text)
            fflush(nil)
            rows.append(row)
        }
        let isInterrupted = Interruption.hasCome
        if isInterrupted, !output.json { print("interrupted") }
        let exitCode = SuiteRow.exitCode(rows, isInterrupted: isInterrupted)
        try output.end(folder.path, exitCode, "reports: \(folder.path)", isCutShort: isInterrupted)
    }

    private func plan(_ part: Part, seed: UInt64, folder: String) throws -> RunPlan {
        let duration = duration ?? .seconds(part.seconds)
        guard let kind = FailoverPlan.Kind(rawValue: part.faults) else {
            return try options.plan(part.faults, duration, seed: seed, folder: folder)
        }
        var plan = RunPlan(FailoverPlan(kind), folder: folder)
        plan.seed = seed
        plan.duration = duration
        plan.ttl = options.ttl
        plan.maxTTL = max(options.maxTTL, FailoverPlan.smallestMaxTTL)
        return plan
    }

    private func row(_ name: String, _ plan: RunPlan) async -> SuiteRow {
        let start = ContinuousClock.now
        let screen = RunScreen(isQuiet: !Terminal.error.isLive)
        screen.say("\(name): \(plan.command)")
        defer { screen.finish() }
        let result = await plan.run(screen: screen)
        return SuiteRow(name, result, .now - start)
    }

    /// One run of a suite. Its `faults` are a value of `run --nemesis`, or of `failover --kind`.
    private typealias Part = (name: String, faults: String, seconds: Int64)

    private var parts: [Part] {
        switch size {
        case .quick:
            return [
                ("mix", "within", 10), ("line", "waiter-kill,heir-kill,deaf,lost-message", 8), ("outside", "outside,client-pause", 6),
                ("watched", "refusals,freeze-each,key-deleted,clock-jump", 1),
            ]
        case .full:
            let alone: [Part] = (FaultKind.all + FaultKind.watched).map { ($0.name, $0.name, 30) }
            let mixes: [Part] = (1...10).map { ("mix \($0)", $0 % 5 == 0 ? "all" : "within", 30) }
            let rude = "kill,majority,partition,client-pause,client-kill,reset"
            let failovers: [Part] = FailoverPlan.Kind.allCases.map { ($0.rawValue, $0.rawValue, 120) }
            return alone + mixes + [("rude", rude, 30), ("refusals", "refusals", 120), ("soak", "within", 900)] + failovers
        }
    }
}
