import Foundation
import TestSupport
import Testing

@testable import RedlockChaos

@Suite(.takesTurns) struct SuiteRowTests {
    private func row(_ verdict: RunResult.Word) -> SuiteRow { SuiteRow("kill", verdict, "because", seed: 7, .seconds(43.9)) }

    @Test(
        "A suite ends with the worst of its runs; one that was interrupted is not known, unless it is worse",
        arguments: [
            ([RunResult.Word.valid, .valid], false, Int32(0)), ([.valid, .unknown], false, 3), ([.unknown, .harnessFailure], false, 2),
            ([.harnessFailure, .broken, .unknown], false, 1), ([], true, 3), ([.valid], true, 3), ([.broken], true, 1),
        ])
    func exitCode(words: [RunResult.Word], isInterrupted: Bool, expected: Int32) {
        #expect(SuiteRow.exitCode(words.map(row), isInterrupted: isInterrupted) == expected)
    }

    @Test("Cells stand below their titles, and only what is not valid says why")
    func text() {
        #expect(row(.valid).text.count == SuiteRow.titles.count)
        #expect(row(.broken).text.hasSuffix("\n    because"))
    }

    @Test("The JSON has the words and numbers that programs read")
    func json() throws {
        let data = try JSONEncoder().encode(SuiteRow("mix", .harnessFailure, "because", seed: .max, .seconds(1)))
        let object = try #require(try JSONSerialization.jsonObject(with: data) as? [String: Any])
        #expect(object["reason"] as? String == "because" && object["verdict"] as? String == "harness failure")
        #expect(object["seed"] as? UInt64 == .max)
    }
}

@Suite(.takesTurns) struct NightlyTests {
    @Test(
        "A night ends with the worst status of its parts, and not with the smallest",
        arguments: [
            ([], nil), ([(4, false), (3, false)], 3), ([(2, true), (4, false)], 4), ([(3, true), (4, false)], 4),
            ([(3, true), (2, true)], 2),
            ([(4, false), (1, true)], 1), ([(3, true), (3, false), (2, true)], 3),
        ] as [([(Int32, Bool)], Int32?)])
    func worst(codes: [(Int32, Bool)], expected: Int32?) {
        #expect(Nightly.worst(codes.map { (code: $0.0, isOfSuite: $0.1) }) == expected)
    }
}
