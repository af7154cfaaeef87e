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

    private static func margin(_ name: String) -> String { "  \(name.padded(to: 15))" }
}
