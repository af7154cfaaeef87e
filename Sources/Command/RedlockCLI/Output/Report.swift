import CommandOutput
import Foundation

/// The result of a subcommand, which can be printed as JSON or as text.
///
/// The JSON object has `verdict`, which corresponds to the exit status, `quorum`, `counts`, and rows under `nodes`,
/// `locks` or `checks`. Keys without a value are omitted; `jq` and JavaScript read that as null. Later versions only
/// add keys.
protocol Report: Encodable {
    func lines(width: Int) -> [String]
}

extension StandardOutput {
    static func write(_ report: some Report, json: Bool) throws(CommandFailure) {
        try write(json ? [report.json(isPretty: true, snakeCase: true)] : report.lines(width: width))
    }

    /// The width for tables: that of the terminal, but at least 60 columns, below which too much would be cut.
    static var width: Int { max(Terminal.output.size.columns, 60) }
}

/// Formats the report on one lock: its name, and indented below it the sentences and the table of nodes.
func section(_ resource: String, _ sentences: [String], _ table: Table?, width: Int) -> [String] {
    [Escaping.name(resource)] + sentences.flatMap { wrapped($0, width: width, after: "  ") }
        + (table?.lines(width: width - 2) ?? []).map { "  " + $0 }
}
