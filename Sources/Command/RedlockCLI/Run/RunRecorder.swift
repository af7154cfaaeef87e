import CommandOutput
import Foundation
import Redlock
import RedlockCore

/// Records a run with `--once-per` for `redlock jobs`, under the name of each of its locks. Does nothing for other runs.
struct RunRecorder: Sendable {
    private var runs: [CronRun] = []
    private let isQuiet: Bool

    /// Reads the records. Throws if the job is retired, or has completed in this period.
    init(checking request: RunRequest, in redlock: Redlock) async throws(CommandFailure) {
        let command = request.command
        isQuiet = command.quiet
        // A record describes one run at a time, and permits allow several.
        guard let period = request.period, command.permits == nil else { return }
        let time = Duration.seconds(Date().timeIntervalSince1970)
        let schedule = period.schedule(at: time)
        for name in command.resources.distinctNames {
            // The lock is held, so its name is valid.
            guard var run = try? CronRun(of: name, on: schedule, machineTimeMs: time.milliseconds, in: redlock) else { continue }
            let resume = request.deployment.commandTemplate.command("jobs", name, "--resume")
            if await run.isRetired() {
                let message = "\(Escaping.name(name)) is retired, so it does not run; \(resume) ends that"
                throw CommandFailure(status: command.statusIfHeld, messages: isQuiet ? [] : [message])
            }
            if run.hasRetiredRecord {
                RunMessages.log("\(Escaping.name(name)) runs, but `redlock jobs` shows it as retired; \(resume) ends that")
            }
            runs.append(run)
        }
        // Another job may have completed under one of several locks, so all records must agree.
        let completions = runs.compactMap(\.completion).filter { period.isSatisfied(by: $0, at: time) }
        if let completion = completions.first, completions.count == runs.count {
            let holder = completion.holder.map { " (\(Escaping.name($0)))" } ?? ""
            let release = request.deployment.commandTemplate.command("release", runs[0].name, "--force")
            let isOtherLine = period.hasOtherStarts(than: completion.start, at: .milliseconds(completion.beganAtMs))
            let mistake = isOtherLine ? " under another --at; \(CronPeriod.remedyForTwoJobs); otherwise," : ";"
            let message =
                "\(request.name) ran at \(TimeText.utc(millisecondsSince1970: completion.beganAtMs))\(holder), "
                + "and has completed for this period\(mistake) \(release) lets it run again"
            throw CommandFailure(status: command.statusIfHeld, messages: isQuiet && !isOtherLine ? [] : [message])
        }
    }

    mutating func begin() async {
        for index in runs.indices { await runs[index].begin() }
    }

    /// Stores that the run has failed before its command could start.
    mutating func abandon() async {
        for index in runs.indices { await runs[index].end(exitStatus: nil) }
    }

    /// Stores the outcome. Call this before the release, because a run with neither an outcome nor a lock looks abandoned.
    ///
    /// - Parameter wasInterrupted: whether the command was asked to end. Its status 0 then doesn't show that the work is done.
    mutating func end(exitStatus: Int32, wasInterrupted: Bool) async {
        for index in runs.indices { await runs[index].end(exitStatus: wasInterrupted && exitStatus == 0 ? nil : Int(exitStatus)) }
    }

    /// Stores what `end` could not, and says so if that fails.
    mutating func finish(within limit: Duration) async {
        for index in runs.indices { await runs[index].retry(within: limit) }
        // If the user may not even read the record, cron would mail the same line after every run.
        for run in runs where run.hasBegun || !isQuiet {
            guard let fault = run.fault else { continue }
            // A paused node stores the outcome without counting as a confirmation, and so may one whose reply is lost.
            RunMessages.log("the outcome of \(Escaping.name(run.name)) is not confirmed, so `redlock jobs` may not show it: \(fault)")
        }
    }
}
