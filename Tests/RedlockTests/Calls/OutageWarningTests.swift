import RedlockCore
import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns) struct OutageWarningTests {
    @Test func `each outage that outlasts the delay is reported once`() {
        var warning = OutageWarning(after: .seconds(5))
        func fail(at seconds: [Int64]) -> [Bool] { seconds.map { warning.recordFailure(at: Instant(nanoseconds: 0) + .seconds($0)) } }
        #expect(fail(at: [1, 5, 6, 7]) == [false, false, true, false])
        warning.recordQuorum()
        #expect(fail(at: [8, 12, 13]) == [false, false, true])
    }
}
