import RedlockCore
import RedlockHistory
import TestSupport
import Testing

@Suite(.takesTurns) struct PausesTests {
    private func operation(_ nanoseconds: Int, _ what: Operation.What) -> Operation {
        Operation(at: Instant(nanoseconds: Int64(nanoseconds)), process: 1, what)
    }

    @Test("A process that was frozen twice runs again after it is resumed once")
    func twice() {
        let pauses = Pauses(
            History([
                operation(10, .paused), operation(20, .resumed), operation(30, .paused), operation(40, .paused), operation(50, .resumed),
            ]))
        func isFrozen(_ nanoseconds: Int64) -> Bool {
            pauses.overlap(from: Instant(nanoseconds: nanoseconds), until: Instant(nanoseconds: nanoseconds), of: 1)
        }
        #expect([15, 25, 35, 45, 55].map(isFrozen) == [true, false, true, true, false])
    }
}
