import CommandOutput
import RedlockCore
import RedlockHistory

/// The result of one run of `redlock-chaos suite`. The properties are the keys of the JSON output.
struct SuiteRow: Encodable, Sendable {
    let run: String
    let verdict: RunResult.Word
    let reason: String
    let seed: UInt64
    let seconds: Int
    private(set) var grants = 0, faults = 0, turnedAway = 0, violations = 0, outside = 0
    /// The longest time that a client waited for a lock that it got, in milliseconds.
    private(set) var longestWait: Int64 = 0
    /// A line for each of the `violations`.
    private(set) var brokenPromises: [String] = []
    /// The checkers that could not have failed in this run.
    private(set) var unchecked: [String] = []
    /// For a run that is not valid: the folder of its reports, and the command that repeats it.
    private(set) var report, command: String?

    init(_ run: String, _ verdict: RunResult.Word, _ reason: String, seed: UInt64, _ time: Duration) {
        self.run = run
        self.verdict = verdict
        self.reason = reason
        self.seed = seed
        seconds = Int(time.components.seconds)
    }

    init(_ run: String, _ result: RunResult, _ time: Duration) {
        self.init(run, result.word, result.reason, seed: result.plan.seed, time)
        let file = VerdictFile(result)
        grants = file.granted
        faults = result.faults.count
        turnedAway = file.turnedAway
        longestWait = Waits.forLocks(result.history, result.faults).compactMap(\.times.last).max()?.milliseconds ?? 0
        violations = result.broken.count
        outside = result.outside.count
        brokenPromises = result.brokenPromises
        unchecked = result.findings.filter { $0.verdict.lack != nil }.map(\.checker)
        guard verdict != .valid, !result.history.operations.isEmpty else { return }
        report = result.plan.folder
        command = result.plan.command
    }

    /// The table's header. Each row is printed when its run ends, so the padded titles fix the column widths in
    /// advance.
    private static let table = Table(
        "RUN           ", "VERDICT        ", .right("  SEED"), .right("SECONDS"), .right("GRANTS"), .right("FAULTS"),
        .right("LONGEST WAIT"), .right("TURNED AWAY"), .right("VIOLATIONS"), .right("OUTSIDE"), .right("NOT CHECKED"))

    static var titles: String { table.lines()[0] }

    /// The row as a line of the table, followed by all that went wrong unless the verdict is `valid`.
    var text: String {
        var table = Self.table
        table.add(
            [run, verdict.rawValue, "\(seed)", "\(seconds)", "\(grants)", "\(faults)", "\(longestWait) ms"]
                + [turnedAway, violations, outside, unchecked.count].map { "\($0)" })
        var lines = [table.lines()[1]]
        // The reason for a broken run is its first violation.
        let isReasonListed = verdict == .broken && !brokenPromises.isEmpty
        if verdict != .valid, !isReasonListed { lines.append(reason) }
        lines += brokenPromises
        if let report, let command { lines += ["report: \(Quoting.oneLine(report))/report.html", "again: \(command)"] }
        return lines.map(Escaping.paragraph).joined(separator: "\n    ")
    }

    /// The exit code of a suite. A violation takes precedence over a harness failure, and that over an unknown result.
    static func exitCode(_ rows: [SuiteRow], isInterrupted: Bool) -> Int32 {
        (rows.map(\.verdict) + (isInterrupted ? [.unknown] : [])).map(\.exitCode).filter { $0 > 0 }.min() ?? 0
    }
}
