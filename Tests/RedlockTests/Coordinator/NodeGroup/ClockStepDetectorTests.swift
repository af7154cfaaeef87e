import RedlockCore
import RedlockNode
import TestSupport
import Testing

@Suite(.takesTurns) struct ClockStepDetectorTests {
    private var watch = ClockStepDetector(drift: DriftBound())

    private func at(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: 0) + .milliseconds(milliseconds) }

    /// Feeds the detector a reading taken at local time `milliseconds`, with the given round trip, of a server that is
    /// `offset` ahead.
    private mutating func read(_ milliseconds: Int64, offset: Int64, roundTrip: Int64 = 2) -> Nanoseconds? {
        watch.observe(
            .milliseconds(milliseconds + roundTrip / 2 + offset), askedAt: at(milliseconds), answeredAt: at(milliseconds + roundTrip))
    }

    @Test mutating func `a steady clock reports no step, whatever its offset`() {
        for time in stride(from: Int64(0), to: 100_000, by: 10_000) {
            let step = read(time, offset: 1_795_000_000_000)
            #expect(step == nil)
        }
    }

    @Test mutating func `a step is reported once, with its direction`() throws {
        _ = read(0, offset: 5000)
        let forward = try #require(read(10_000, offset: 65_000))
        // At most, because the clocks may also have drifted apart, or been slewed.
        #expect(forward >= .seconds(60) && forward < .milliseconds(60_940))
        let again = read(20_000, offset: 65_000)
        #expect(again == nil)
        let back = try #require(read(30_000, offset: 0))
        #expect(back < .seconds(-60))
    }

    @Test mutating func `a slow answer is no step`() {
        _ = read(0, offset: 0)
        let slow = read(10_000, offset: 0, roundTrip: 8_000)
        #expect(slow == nil)
        let late = watch.observe(.milliseconds(20_000), askedAt: at(20_000), answeredAt: at(29_000))
        #expect(late == nil)
    }

    @Test func `the clock offset comes from the fastest reading, until that is old or the clock was stepped`() {
        var watch = ClockStepDetector(drift: DriftBound())
        func read(_ ahead: Int64, at milliseconds: Int64, took: Int64) -> Nanoseconds? {
            let asked = Instant(nanoseconds: milliseconds * 1_000_000)
            // The server reads its clock half-way.
            _ = watch.observe(
                .milliseconds(milliseconds + took / 2 + ahead), askedAt: asked, answeredAt: asked + .milliseconds(took))
            return watch.offset
        }
        #expect(watch.offset == nil)
        #expect(read(5_000, at: 0, took: 40) == .milliseconds(5_000))
        #expect(read(5_003, at: 100, took: 2) == .milliseconds(5_003))
        #expect(read(5_010, at: 200, took: 40) == .milliseconds(5_003), "slower, so less exact")
        #expect(read(5_004, at: 60_000, took: 6) == .milliseconds(5_004), "the old one is too old")
        #expect(read(9_000, at: 61_000, took: 40) == .milliseconds(9_000), "the clock was set")
    }
}
