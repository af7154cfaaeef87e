import CommandOutput
import RedlockCore
import RedlockHistory

extension RunResult {
    /// The text summary of a chaos run, for the terminal and for report.html.
    var summary: String {
        let file = VerdictFile(self)
        let refused = file.refused.sorted { $0.key < $1.key }.map { "\($0.value) \($0.key), " }.joined()
        var lines = [
            "\(word.rawValue): \(reason)",
            "\(file.granted) granted, \(refused)\(file.turnedAway) stale accesses turned away by the resource, \(faults.count) faults",
        ]
        if file.completedJobRuns > 0 { lines.append("\(file.completedJobRuns) completed runs of jobs") }
        lines += brokenPromises.map { "  \($0)" }
        if !outside.isEmpty {
            lines.append("outside the promise, so not counted: \(outside.count)")
            lines += outside.prefix(3).map {
                "  \($0.checker) at \(seconds($0.evidence.at)) s, because \($0.excuse?.sentence ?? ""): \($0.evidence.sentence)"
            }
        }
        let unchecked = findings.compactMap { finding in finding.verdict.lack.map { "  \(finding.checker): \($0)" } }
        if !unchecked.isEmpty { lines += ["not checked:"] + unchecked }
        lines += file.failover?.lines(faults) ?? latencyTable
        if let after = firstViolationAfter { lines.append("first seen after \(after.count / 1_000_000_000) s") }
        return (lines + ["clients: \(plan.settings)", "again: \(plan.command)"]).map(Escaping.paragraph).joined(separator: "\n")
    }

    /// A line for each violation that nothing excuses.
    var brokenPromises: [String] { broken.map { "\($0.checker) at \(seconds($0.evidence.at)) s: \($0.evidence.sentence)" } }

    private var latencyTable: [String] {
        var table = Table(
            "TIME TO A LOCK", .right("GRANTED"), .right("REFUSED"), .right("MEDIAN"), .right("90 %"), .right("99 %"), .right("LONGEST"))
        for waits in Waits.forLocks(history, faults) + Waits.afterFaults(history, faults) {
            let times = [waits.quantile(0.5), waits.quantile(0.9), waits.quantile(0.99), waits.times.last]
            table.add([waits.when, "\(waits.times.count)", "\(waits.inVain)"] + times.map { $0?.latency ?? "–" })
        }
        return table.lines()
    }
}

extension Verdict {
    var word: String {
        switch self {
        case .valid: "holds"
        case .invalid(let evidence): evidence.count == 1 ? "VIOLATED" : "VIOLATED, \(evidence.count) times"
        case .unknown(let reason): "not known: \(reason)"
        }
    }
}
