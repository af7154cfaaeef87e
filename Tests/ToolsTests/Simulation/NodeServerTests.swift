import RedlockCore
import RedlockNode
import RedlockNodeModel
import TestSupport
import Testing

@Suite(.takesTurns) struct NodeServerTests {
    @Test("Numbers that no client sends are refused, and stop nothing", arguments: ["-9", "0", "3", "9223372036854775807", "x"])
    func strangeNumbers(number: String) {
        let now = Instant(nanoseconds: 1_763_700_000_000_000_000)
        var server = NodeServer(SimulatedNode(startedAt: Instant(nanoseconds: 0)), number: 0)
        func call(_ arguments: [String]) -> String {
            String(decoding: server.reply(to: arguments.map { Array($0.utf8) }, at: now), as: UTF8.self)
        }
        #expect(call(["EVAL", LockScripts.raise.source, number, "k", "f", "token", "1", "1"]).hasPrefix("-ERR"))
        // A number in place of a fencing token is only a number: the lock is not ours.
        #expect(call(["EVAL", LockScripts.raise.source, "2", "k", "f", "token", number, "1"]) == ":0\r\n")
    }
}
