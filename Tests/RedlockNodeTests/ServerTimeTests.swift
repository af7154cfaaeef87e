import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

@Suite(.takesTurns) struct ServerTimeTests {
    @Test func `the reply to TIME has seconds and microseconds`() throws {
        let reply = "*2\r\n$10\r\n1700000000\r\n$2\r\n42\r\n"
        let time = Nanoseconds(1_700_000_000_000_042_000)
        #expect(Replies.read(reply).values.first?.serverTime == time)
        #expect(try Replies.tape(reply)?.time == time)
    }

    @Test func `a reply of another form is no time`() {
        let one = RESPValue.bulk("1")
        let replies: [RESPValue] = [.error("NOPERM"), one, .array([one]), .array([one, .bulk("x")]), .array([one, .null, one])]
        for reply in replies { #expect(reply.serverTime == nil, "\(reply)") }
    }
}
