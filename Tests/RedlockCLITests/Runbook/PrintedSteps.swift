import Foundation
import Testing

/// Reads a section of the manual from top to bottom, so that a test fails if a step that it takes is gone or has moved.
final class PrintedSteps {
    private let place: String
    private var unread: String

    init(_ heading: String, in article: String = "Runbook.md") throws {
        let sections = try MarkdownArticle(article).text.components(separatedBy: "\n## ")
        let section = sections.first { $0.hasPrefix(heading + "\n") }
        place = "\(article), \(heading)"
        unread = try #require(section).split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    /// Reads on to the end of `words`.
    func read(_ words: String) throws {
        let found = unread.range(of: words)
        let end = try #require(found, "\(place), does not go on with: \(words)").upperBound
        unread = String(unread[end...])
    }

    /// Whether `words` come before `end`. A test that takes a step only then shows the harm of leaving it out.
    func says(_ words: String, before end: String) -> Bool { unread.components(separatedBy: end)[0].contains(words) }

    /// The words of the next command that begins with `start`, with `values` for its placeholders.
    func command(_ start: String, _ values: [String: String] = [:]) throws -> [String] {
        try read("`" + start)
        let text = start + String(unread.prefix { $0 != "`" })
        return text.components(separatedBy: " ").map { values[$0] ?? $0 }
    }

    /// Like ``command(_:_:)``, as a line for a shell.
    func line(_ start: String, _ values: [String: String] = [:]) throws -> String {
        try command(start, values).joined(separator: " ")
    }
}

extension Program {
    /// A value of `PATH` with which the manual's commands find `redlock`.
    static let searchPath = URL(filePath: path).deletingLastPathComponent().path + ":" + systemPath
}
