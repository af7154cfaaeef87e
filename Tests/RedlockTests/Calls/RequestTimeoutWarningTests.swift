import RedlockCore
import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns) struct RequestTimeoutWarningTests {
    /// How many warnings 1,000 bodies cause, whose calls begin at this interval. All times are milliseconds.
    private func warnings(every interval: Int64, wait: Int64, body: Int64, cancellingOneIn share: Int64 = 1) -> Int {
        var warning = RequestTimeoutWarning()
        return (0..<1_000).count { (index: Int64) in
            let calledAt = Instant(nanoseconds: 0) + .milliseconds(index * interval)
            let begunAt = calledAt + .milliseconds(wait)
            let endedAt = begunAt + .milliseconds(body)
            return warning.recordBody(calledAt: calledAt, begunAt: begunAt, endedAt: endedAt, wasCancelled: index.isMultiple(of: share))
        }
    }

    @Test func `bodies that keep being cut off cause one warning in ten minutes`() {
        #expect(warnings(every: 100, wait: 3_000, body: 5) == 1)
        #expect(warnings(every: 1_000, wait: 3_000, body: 5) == 2)
    }

    @Test func `a shutdown, which cancels only calls that were waiting together, causes none`() {
        #expect(warnings(every: 2, wait: 3_000, body: 5) == 0)
    }

    @Test func `long bodies and rare cancellations cause none`() {
        #expect(warnings(every: 100, wait: 150, body: 5, cancellingOneIn: 20) == 0)
        #expect(warnings(every: 100, wait: 3_000, body: 2_000) == 0)
        #expect(warnings(every: 60_000, wait: 3_000, body: 5) == 0)
    }
}
