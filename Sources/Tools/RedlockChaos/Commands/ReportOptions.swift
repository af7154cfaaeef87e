import ArgumentParser
import Foundation
import RedlockCore

/// The command-line options that say how `run`, `suite`, `failover` and `test` report their results.
struct ReportOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The report folder. An earlier report in it is removed first. (default: a new temporary folder)", valueName: "folder"))
    var report: String?

    @Flag(help: "Keep the temporary report folder even if the verdict is valid.")
    var keep = false

    @Flag(help: "Print one JSON object per run instead of text.")
    var json = false

    /// The folder for reports. Without `--report`, every access returns a new temporary path.
    var folder: String { report ?? FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-\(UUID())").path }

    /// Runs a plan and prints its result. Throws a nonzero exit code.
    func runAndReport(_ plan: RunPlan) async throws {
        try await runAndReport(pointingTo: "report.html", as: "report") { await plan.run(screen: $0) }
    }

    /// Gives a run its screen, and prints its result and the path of its main file. Throws a nonzero exit code.
    func runAndReport(pointingTo name: String, as label: String, _ run: (RunScreen) async -> some RunReport) async throws {
        let screen = RunScreen()
        let result = await run(screen)
        screen.finish()
        print(json ? result.verdictJSON : result.summary)
        let folder = result.run.plan.folder
        let pointer = ReportFolder(folder).has(name) ? "\(label): \(folder)/\(name)" : nil
        // The verdict itself names a signal.
        try end(folder, result.run.word.exitCode, pointer, isCutShort: false)
    }

    /// Prints where the reports are, or deletes them after a clean run unless the user wants them. Throws a nonzero
    /// exit code.
    func end(_ folder: String, _ exitCode: Int32, _ reports: String?, isCutShort: Bool) throws {
        if exitCode == 0, report == nil, !keep {
            try? FileManager.default.removeItem(atPath: folder)
        } else if !json, let reports {
            print(Quoting.oneLine(reports))
        }
        try Interruption.end(with: ExitCode(exitCode), isCutShort: isCutShort)
    }
}
