import RedlockHistory
import TestSupport
import Testing

@Suite(.takesTurns) struct HistoryJSONTests {
    @Test("An operation of each kind is read and written as an earlier version recorded it")
    func everyKind() throws {
        let text = try Repository.text("Fixtures/promises/history.jsonl")
        let history = try History(jsonLines: text)
        #expect(history.jsonLines.split(separator: "\n") == text.split(separator: "\n").filter { !$0.hasPrefix("#") })
        let source = try Repository.text("Sources/Tools/RedlockHistory/Operation.swift")
        let declared = Set(source.matches(of: /(?m)^        case ([a-zA-Z]+)/).map { String($0.1) })
        #expect(Set(history.operations.map { Mirror(reflecting: $0.what).children.first?.label ?? "\($0.what)" }) == declared)
    }

    @Test("The notes in which 0.2.10 stored operations are read as those operations")
    func storedNotes() throws {
        let notes: [(text: String, what: Operation.What)] = [
            ("the nodes were searched for leftover keys", .keysSearched), ("all failovers lose nothing", .failoversAreLossless),
            ("the refusal is over, and the lock is free", .isFreeAfterRefusal), ("the servers of a busy lock stall", .stallBegins),
            ("the stall is over", .stallEnds), ("all clients ask at once", .allAskAtOnce),
            ("replaces its connection to node 12 before the replies arrive", .abandonsReplies(of: 12)), ("a fault", .note("a fault")),
        ]
        let history = try History(jsonLines: notes.map { #"{"at":1,"what":"note","text":"\#($0.text)"}"# }.joined(separator: "\n"))
        #expect(history.operations.map(\.what) == notes.map(\.what))
    }

    @Test("The mode of a call, and a client without scripts, are written as they were read")
    func flagsOfLimits() throws {
        let text = #"{"at":1,"process":0,"lease":1,"what":"limits","waiting":5,"shared":true,"scripts":false}"# + "\n"
        #expect(try History(jsonLines: text).jsonLines == text)
    }

    @Test(
        "What is no history is refused with the line and the reason",
        arguments: [
            ("{", "line 1"), ("\n{}", "line 2: at is missing"), ("{\"what\":\"lost\"}", "at is missing"),
            ("{\"at\":1.5,\"what\":\"lost\"}", "line 1"), ("{\"at\":1,\"what\":\"gone\"}", "no operation \"gone\""),
            ("{\"at\":1,\"what\":\"lost\"} x", "line 1"),
        ])
    func refused(text: String, reason: String) {
        let error = #expect(throws: JSONLineError.self) { try History(jsonLines: text) }
        #expect(error?.description.contains(reason) == true, "\(String(describing: error))")
    }
}
