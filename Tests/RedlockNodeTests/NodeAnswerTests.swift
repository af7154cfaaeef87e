import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// The translation of replies into votes, checked against the tables in Fixtures/replies.
@Suite("NodeAnswer", .takesTurns)
struct NodeAnswerTests {
    private static func rows() throws -> [FixtureFile.Row] {
        try ["votes.txt", "failures.txt", "nonsense.txt"].flatMap { try FixtureFile("replies/\($0)", columns: 3).rows }
    }

    private static let kinds: [String: NodeTicket.Kind] = [
        "acquire": .acquire, "fenced acquire": .fencedAcquire, "raise": .raise, "extend": .extend, "release": .release, "enqueue": .enqueue,
        "fenced enqueue": .fencedEnqueue, "plain extend": .plainExtend, "plain release": .plainRelease,
    ]

    /// Formats an answer as the tables do: the vote, and after a colon the fault.
    private static func words(_ answer: NodeAnswer, _ fault: NodeFault?) -> String {
        let vote =
            switch answer.vote {
            case .granted where answer.ticket.kind.isRelease: "released"
            case .granted(let fence): fence == 0 ? "granted" : "granted \(fence)"
            case .restored: "restored"
            case .refused: "refused"
            case .failed: "failed"
            case nil: "missing script"
            case .unknown, .ignored, .found: "\(answer)"
            }
        return vote + (fault.map { ": \($0.detail)" } ?? "")
    }

    @Test("each reply is read as the tables say", arguments: try rows())
    func table(row: FixtureFile.Row) throws {
        let kinds =
            row.columns[0] == "any" ? Array(Self.kinds.values) : row.columns[0].split(separator: ",").compactMap { Self.kinds["\($0)"] }
        try #require(!kinds.isEmpty, "no request is called \(row.columns[0])")
        let tape = try #require(try Replies.tape(FixtureFile.unescaped(row.columns[1])), "not a whole reply")
        for kind in kinds {
            let ticket = NodeTicket(kind, lease: 7, round: 9)
            var fault: NodeFault?
            let answer = NodeAnswer(ticket, reply: tape, fault: &fault)
            #expect(Self.words(answer, fault) == row.columns[2], "\(kind)")
            #expect(answer.ticket == ticket)
        }
    }

    @Test("a valid reply leaves an earlier fault unchanged")
    func faultIsKept() throws {
        let earlier = NodeFault(.notServing, "earlier")
        var fault: NodeFault? = earlier
        _ = NodeAnswer(NodeTicket(.acquire, lease: 0, round: 0), reply: try #require(try Replies.tape("+OK\r\n")), fault: &fault)
        #expect(fault == earlier)
    }

    @Test("without any reply nothing is granted")
    func emptyTape() {
        var fault: NodeFault?
        for kind in Self.kinds.values {
            let answer = NodeAnswer(NodeTicket(kind, lease: 0, round: 0), reply: ReplyTape(), fault: &fault)
            #expect(Self.words(answer, fault) == "failed")
        }
    }
}
