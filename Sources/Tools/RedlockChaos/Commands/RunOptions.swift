import ArgumentParser
import CommandOutput

/// The command-line options that `run` and `suite` share.
struct RunOptions: ParsableArguments {
    @Option("The TTL of the locks", .milliseconds(100) ... .seconds(3_600), valueName: "duration")
    var ttl = Duration.seconds(1)

    @Option(
        name: .customLong("max-ttl"), "The longest TTL, which determines how long a run waits for restarted nodes",
        .milliseconds(100) ... .seconds(3_600), valueName: "duration")
    var maxTTL = Duration.milliseconds(2_500)

    @OptionGroup var output: ReportOptions

    func validate() throws {
        if maxTTL < ttl { throw ValidationError("--max-ttl must be at least the ttl") }
    }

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
}
