import ArgumentParser
import CommandOutput
import Foundation

/// The command-line options that say how `run`, `suite`, `failover` and `test` report their results.
struct ReportOptions: ParsableArguments {
    @Option(help: "The folder for reports; a new one under the temporary directory if not given.")
    var report: String?

    @Flag(help: "Keep the folder also when every promise was kept and no --report was given.")
    var keep = false

    @Flag(help: "Print JSON instead of text: an object for each run.")
    var json = false

    /// The folder for reports. Without `--report`, every access returns a new temporary path.
    var folder: String { report ?? FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-\(UUID())").path }

    /// Runs a plan and prints its result. Throws a nonzero exit code.
    func runAndReport(_ plan: RunPlan) async throws {
        let result = try await showingProgress(folder: plan.folder) { try await plan.run(screen: $0) }
        print(json ? VerdictFile(result).json(isPretty: true) : result.summary)
        try end(plan.folder, result.word.exitCode, "report: \(plan.folder)/report.html")
    }

    /// Gives a run its screen. If the run throws, prints the error as a harness failure and throws that exit code.
    func showingProgress<Value>(folder: String, _ run: (RunScreen) async throws -> Value) async throws -> Value {
        let screen = RunScreen()
        defer { screen.finish() }
        do {
            return try await run(screen)
        } catch {
            screen.finish()
            let rest = FileManager.default.fileExists(atPath: folder) ? "what there is lies in \(folder)\n" : ""
            try? Terminal.error.write("redlock-chaos: \(error)\n" + rest)
            throw ExitCode(RunResult.Word.harnessFailure.exitCode)
        }
    }

    /// Prints where the reports are, or deletes them after a clean run unless the user wants them. Throws a nonzero
    /// exit code.
    func end(_ folder: String, _ exitCode: Int32, _ reports: String) throws {
        if exitCode == 0, report == nil, !keep {
            try? FileManager.default.removeItem(atPath: folder)
        } else if !json {
            print(reports)
        }
        if exitCode != 0 { throw ExitCode(exitCode) }
    }
}
