import ArgumentParser
import CommandOutput
import Foundation

/// The command-line options that `run` and `suite` share.
struct RunOptions: ParsableArguments {
    @Option("The ttl of the locks", .milliseconds(100) ... .seconds(3_600), valueName: "duration")
    var ttl = Duration.seconds(1)

    @Option(
        name: .customLong("max-ttl"), "The longest ttl. A run waits this long for restarted nodes", .milliseconds(100) ... .seconds(3_600),
        valueName: "duration")
    var maxTTL = Duration.milliseconds(2_500)

    @Option(help: "The folder for reports; a new one under the temporary directory if not given.")
    var report: String?

    @Flag(help: "Keep the folder also when every promise was kept and no --report was given.")
    var keep = false

    @Flag(help: "Print JSON instead of text: an object for each run.")
    var json = false

    func validate() throws {
        if maxTTL < ttl { throw ValidationError("--max-ttl must be at least the ttl") }
    }

    /// The folder for reports. Without `--report`, every access returns a new temporary path.
    var folder: String { report ?? FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-\(UUID())").path }

    func plan(_ faults: String, _ duration: Duration, seed: UInt64, folder: String) throws(ToolFailure) -> RunPlan {
        var plan = RunPlan(folder: folder)
        plan.faultText = faults
        plan.faults = try FaultKind.named(faults)
        plan.seed = seed
        plan.duration = duration
        plan.ttl = ttl
        plan.maxTTL = maxTTL
        return plan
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
