import TestSupport
import Testing

/// `WholeService.md` shows the code of the package in `Fixtures/service`.
@Suite(.takesTurns) struct WholeServiceTests {
    @Test func `the article shows the code of the package`() throws {
        let article = try Repository.text("Sources/Redlock/Redlock.docc/WholeService.md")
        let shown = article.matches(of: /(?ms)^```swift\n(.*?)^```$/).map { String($0.1) }
        let files = Repository.files.filter {
            $0.path.hasPrefix("Fixtures/service/") && $0.path.contains("/Shop") && $0.name.hasSuffix(".swift")
        }
        #expect(Set(shown).isSubset(of: files.map(\.text)))
        #expect(Set(shown).isSuperset(of: files.filter { $0.path.contains("/Sources/") }.map(\.text)))
    }
}
