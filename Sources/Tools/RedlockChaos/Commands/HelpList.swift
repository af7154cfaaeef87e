import CommandOutput

/// A list of names with their descriptions in a command's help. ArgumentParser would continue a long line in the left margin.
enum HelpList {
    /// The longest line that ArgumentParser leaves alone on a terminal of 80 columns.
    private static let width = 79

    static func text(_ entries: [(name: String, summary: String)]) -> String {
        entries.flatMap { name, summary in
            var lines = [margin(name)]
            for word in summary.split(separator: " ") {
                if lines[lines.count - 1].count + 1 + word.count > width { lines.append(margin("")) }
                lines[lines.count - 1] += " \(word)"
            }
            return lines
        }.joined(separator: "\n")
    }

    /// The exit statuses of `run` and `failover`.
    static let statusesOfRun = """
        EXIT STATUS
          0   Valid: every guarantee held.
          1   Broken: a guarantee was violated.
          2   The harness failed.
          3   Unknown, for example because a signal ended the run or the machine
              was too busy.
          64  Invalid usage.
        """

    /// The last line of the exit statuses of a command that has no status for an unknown result.
    static let signalStatus = "After a signal, the status is 128 plus the signal's number, unless a failure was already found."

    private static func margin(_ name: String) -> String { "  \(name.padded(to: 15))" }
}
