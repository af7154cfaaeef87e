import Foundation
import RedlockHistory
import TestSupport
import Testing

/// Every history in Fixtures/histories. The first word of its first line names what must be found, and nothing else may be.
@Suite(.takesTurns) struct HistoryFixtureTests {
    private static let folder = Repository.root.appending(path: "Fixtures/histories")

    static let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path))?.filter { $0.hasSuffix(".jsonl") }.sorted() ?? []

    @Test("Each history is judged as it says, and by that checker alone", arguments: names)
    func judged(name: String) throws {
        let text = try String(contentsOf: Self.folder.appending(path: name), encoding: .utf8)
        let expected = try #require(text.split(separator: "\n").first?.dropFirst(2).split(separator: ":").first.map { String($0) })
        let judgement = Judgement(on: try History(jsonLines: text))
        switch expected {
        case "valid": #expect(judgement.conclusion == .clean, "\(judgement.evidence)")
        case "unknown": #expect(judgement.conclusion == .unknown)
        case "outside the model": #expect(judgement.conclusion == .outsideTheModel)
        default:
            #expect(judgement.findings.filter { !$0.verdict.evidence.isEmpty }.map(\.checker) == [expected], "\(judgement.evidence)")
            #expect(judgement.conclusion == (judgement.violated?.isLiveness == true ? .notLive : .unsafe))
        }
    }

    @Test("Every checker has a bad history of its own")
    func everyChecker() throws {
        let subjects = try Self.names.map { name in
            try String(contentsOf: Self.folder.appending(path: name), encoding: .utf8).split(separator: "\n")[0]
        }
        for checker in Judgement.checkers() {
            #expect(subjects.contains { $0.hasPrefix("# \(checker.name):") }, "none for \(checker.name)")
        }
    }
}
