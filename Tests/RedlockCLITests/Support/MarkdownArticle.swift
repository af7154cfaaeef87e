import Foundation
import TestSupport

/// An article of the documentation, for tests that run its examples.
struct MarkdownArticle {
    let text: String

    init(_ name: String) throws { text = try Repository.text("Sources/Redlock/Redlock.docc/\(name)") }

    /// The code blocks with a language tag (`""` for untagged ones), optionally only those of one section.
    func blocks(_ language: String, below heading: String? = nil) -> [String] {
        let section = heading.flatMap { heading in
            text.split(separator: "\n## ").first { $0.hasPrefix(heading + "\n") }
        }
        return (heading == nil ? text[...] : section ?? "").matches(of: /(?ms)^```(\w*)\n(.*?)^```$/)
            .filter { $0.1 == language }.map { String($0.2) }
    }
}
