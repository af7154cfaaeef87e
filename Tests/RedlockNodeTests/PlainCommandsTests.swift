import TestSupport
import Testing

@testable import RedlockNode

@Suite("PlainCommands", .takesTurns)
struct PlainCommandsTests {
    @Test("a group keeps no replies after its task was resumed, although its timer keeps the group", arguments: [false, true])
    func dropsReplies(timesOut: Bool) async {
        let timeout = NodeFault(.timedOut, "did not respond")
        let outcome: PlainCommands.Outcome = await withCheckedContinuation { waiter in
            let commands = PlainCommands(count: 2) { waiter.resume(returning: $0) }
            commands.receive(.integer(1))
            #expect(commands.isAwaited)
            if timesOut { commands.fail(timeout) }
            commands.receive(.integer(2))
            #expect(commands.replies.isEmpty)
            #expect(!commands.isAwaited)
            commands.fail(timeout)
        }
        #expect(outcome == (timesOut ? .failure(timeout) : .success([.integer(1), .integer(2)])))
    }
}
