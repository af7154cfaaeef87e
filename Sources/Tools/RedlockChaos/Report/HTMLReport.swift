import CommandOutput
import RedlockCore
import RedlockHistory

/// Renders report.html, a self-contained page with the run's summary and timeline.
extension RunResult {
    var html: String {
        let closeUp = broken.first.map { "<h2>The first violation, enlarged</h2>\n<div>\(timeline(around: $0.evidence))</div>" }
        let pauses = FailoverReport(self).map { "<h2>Time without a lock</h2>\n<div>\($0.chart(of: faults))</div>" }
        return """
            <!doctype html>
            <html lang="en">
            <meta charset="utf-8">
            <title>redlock-chaos: \(word.rawValue)</title>
            <style>
            body { margin: 20px; color: #1c2128; font: 15px/1.5 system-ui, "DejaVu Sans", sans-serif; }
            pre { background: #f6f7f9; padding: 10px; } pre, div { overflow-x: auto; }
            </style>
            <h1>redlock-chaos: \(word.rawValue)</h1>
            <pre>\(Quoting.markup(summary))</pre>
            \(closeUp ?? "")
            \(pauses ?? "")
            <h2>Timeline</h2>
            <p>Bars are leases, as long as their holders relied on them. Wide bands are faults. Numbered lines are violations.</p>
            <div>\(timeline())</div>
            <p>Alongside this page: history.jsonl, verdict.json, the nodes' logs, and the clients' own histories and logs in clients/.</p>
            </html>

            """
    }

    /// Draws an SVG timeline with a row for each client and node, and a band for each fault. Covers the whole run, or
    /// only the time around `violation`.
    private func timeline(around violation: Evidence? = nil) -> String {
        let bands = faults.flatMap { fault in
            let text = "\(fault.kind): \(fault.detail)\(fault.breaks == nil ? "" : ", outside the promise")"
            let colour = fault.breaks == nil ? "#f2cf80" : "#e3a7e0"
            let rows = fault.clients.map { TimelineSVG.Row.process($0 + 1) } + fault.nodes.map { .node($0 + 1) }
            return rows.map { row in
                (row: row, from: fault.from, until: fault.until ?? history.end, text: text, colour: colour)
            }
        }
        let marks = violations.prefix(100).map { (at: $0.evidence.at, text: "\($0.checker): \($0.evidence.sentence)") }
        return TimelineSVG(
            history, from: violation.map { $0.at - .milliseconds(700) } ?? startedAt,
            until: violation.map { $0.at + .milliseconds(500) } ?? history.end, evidence: violation, origin: startedAt,
            width: violation == nil ? min(max(seconds(history.end) * 28, 1_100), 6_000) : 1_100, bands: bands, marks: marks
        ).text
    }
}
