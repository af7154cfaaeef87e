import TestSupport
import Testing

@Suite(.takesTurns) struct SuiteTraitTests {
    /// A suite without the trait would start all its tests at once, and make those of other suites time out.
    @Test func `every suite takes turns`() {
        let files = Repository.files.filter { $0.path.hasPrefix("Tests/") && $0.name.hasSuffix(".swift") }
        #expect(!files.isEmpty)
        for file in files where file.name != "SuiteTraitTests.swift" {
            let words = file.text.utf8.split { " \n(),:".utf8.contains($0) }.map { Substring($0) }
            guard words.contains("@Test") else { continue }
            let keywords = zip(words, words.dropFirst()).filter { $1.hasSuffix("Tests") }.map(\.0)
            let suites = keywords.count { ["struct", "class", "enum", "actor"].contains($0) }
            #expect(suites > 0 || keywords.contains("extension"), "\(file.path) has tests outside a type whose name ends in Tests")
            let traits = words.count { $0 == ".takesTurns" }
            #expect(traits == suites, "\(file.path) has a suite without .takesTurns")
        }
    }
}
