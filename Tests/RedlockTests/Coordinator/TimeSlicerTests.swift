import RedlockCore
import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns) struct TimeSlicerTests {
    private var slicer = TimeSlicer()

    private mutating func allowsWork(afterMs elapsed: Int64) -> Bool {
        let start = Instant(nanoseconds: 0)
        return slicer.allowsWork(since: start, at: start + .milliseconds(elapsed))
    }

    @Test mutating func `a queue that uses up its slice leaves the next queue of that tick a whole one`() {
        let answers = [allowsWork(afterMs: 4), allowsWork(afterMs: 5), allowsWork(afterMs: 4)]
        #expect(answers == [true, false, true])
    }

    @Test mutating func `all queues then rest, and other ticks set no second timer`() {
        _ = allowsWork(afterMs: 5)
        let beginsToYield = slicer.endTick()
        let whileYielding = [allowsWork(afterMs: 0), allowsWork(afterMs: 5), slicer.endTick()]
        slicer.resume()
        let goesOn = allowsWork(afterMs: 0)
        let yieldsAgain = slicer.endTick()
        #expect(beginsToYield && goesOn && !yieldsAgain)
        #expect(whileYielding == [false, false, false])
    }
}
