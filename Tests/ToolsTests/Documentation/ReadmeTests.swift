import TestSupport
import Testing

/// The README gets a newcomer running, and leads to every article.
@Suite(.takesTurns) struct ReadmeTests {
    private let readme: String

    init() throws { readme = try Repository.text("README.md") }

    @Test func `two commands run the demo and the tests on a fresh machine`() throws {
        let firstScript = try #require(readme.firstMatch(of: /(?ms)^```sh\n(.*?)^```$/)).1
        let commands = firstScript.split(separator: "\n").map { $0.replacing(/\s*#.*/, with: "") }
        #expect(commands == ["./cluster.sh demo", "./cluster.sh test"])
    }

    @Test func `the first screen has an example and both commands`() {
        let screen = readme.split(separator: "\n", omittingEmptySubsequences: false).prefix(35).joined(separator: "\n")
        #expect(["redlock.withLock(", "./cluster.sh demo", "./cluster.sh test"].filter { !screen.contains($0) } == [])
    }

    @Test func `every article of the manual is linked`() {
        let manual = Repository.files.filter { $0.path.hasPrefix("Sources/Redlock/Redlock.docc/") && $0.name.hasSuffix(".md") }
        // A page whose title is a symbol belongs to the API reference.
        let articles = manual.filter { !$0.text.hasPrefix("# ``") }.map(\.path)
        #expect(!articles.isEmpty)
        #expect(articles.filter { !readme.contains("(\($0))") } == [])
    }
}
