import TestSupport
import Testing

/// `WholeService.md` quotes the package in `Fixtures/service`, and links to its files.
@Suite(.takesTurns) struct WholeServiceTests {
    private let article: String
    private let sources = Repository.files.filter { $0.path.hasPrefix("Fixtures/service/Sources/") && $0.name.hasSuffix(".swift") }

    init() throws { article = try Repository.text("Sources/Redlock/Redlock.docc/WholeService.md") }

    @Test func `each example consists of consecutive lines of the package`() {
        func unindented(_ text: String) -> String { "\n" + text.replacing(/(?m)^ +/, with: "") }
        let shown = article.matches(of: /(?ms)^```swift\n(.*?)^```$/).map { unindented(String($0.1)) }
        let files = sources.map { unindented($0.text) }
        #expect(!shown.isEmpty)
        #expect(shown.filter { example in !files.contains { $0.contains(example) } } == [])
    }

    /// The documentation site keeps only a link's text, so that text must be the path.
    @Test func `the article links to every source file by its path`() {
        #expect(!sources.isEmpty)
        #expect(sources.map(\.path).filter { !article.contains("[`\($0)`](../../../\($0))") } == [])
    }
}
