import Testing

extension MarkdownArticle {
    /// The first code span of the running text that contains `part`.
    func code(containing part: String) throws -> String {
        let span = text.matches(of: /`([^`\n]+)`/).map { String($0.1) }.first { $0.contains(part) }
        return try #require(span, "no code span has \(part)")
    }

    /// The first code block of a language that contains `part`.
    func block(_ language: String, containing part: String) throws -> String {
        let block = blocks(language).first { $0.contains(part) }
        return try #require(block, "no code block has \(part)")
    }
}
