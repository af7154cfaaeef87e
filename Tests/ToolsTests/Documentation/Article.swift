import TestSupport

/// A Markdown file, and the places in it that a link can lead to.
struct Article {
    let path: String
    /// Anchors as code hosts make them: `## What was checked` is `what-was-checked`.
    let anchors: Set<String>
    /// The rules (C1, F1, …) and assumptions (A1, A2, …) that the article defines, by setting their names in bold.
    let definitions: Set<String>

    /// All articles by the name of their file. Several folders have a README.
    static let all = Dictionary(grouping: Repository.files.filter { $0.path.hasSuffix(".md") }, by: \.name).mapValues {
        $0.map(Article.init)
    }

    private init(_ file: Repository.File) {
        path = file.path
        anchors = Set(file.text.matches(of: /(?m)^#+ (.+)$/).map { Self.anchor(String($0.1)) })
        definitions = Set(file.text.matches(of: /\*\*([ACF][0-9]+[a-c]?)\*\*/).map { String($0.1) })
    }

    static func anchor(_ heading: String) -> String {
        String(heading.lowercased().compactMap { $0 == " " ? "-" : $0.isLetter || $0.isNumber || $0 == "-" || $0 == "_" ? $0 : nil })
    }
}
