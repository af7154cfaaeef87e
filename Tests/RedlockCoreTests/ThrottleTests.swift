import RedlockCore
import TestSupport
import Testing

@Suite("Throttle", .takesTurns)
struct ThrottleTests {
    @Test func `only the first request of each interval is admitted`() {
        var throttle = Throttle(interval: .milliseconds(250))
        let admitted = [0, 1, 249, 250, 251].map { throttle.admit(at: Instant(nanoseconds: $0 * 1_000_000)) }
        #expect(admitted == [true, false, false, true, false])
        #expect(throttle.opensAt == Instant(nanoseconds: 500_000_000))
    }
}
