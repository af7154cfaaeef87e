import RedlockCore
import TestSupport
import Testing

@testable import RedlockChaos

@Suite(.takesTurns) struct StallResultTests {
    private func result(before: Int, after: Int, connections: [Int] = [], lost: Int = 0, failures: [String: Int] = [:]) -> StallResult {
        func second(_ number: Int64) -> Instant { Instant(nanoseconds: 0) + .seconds(number) }
        let grants = Array(repeating: second(4), count: before) + Array(repeating: second(15), count: after)
        return StallResult(
            clients: 10, grants: grants, stall: second(5)...second(6), connections: connections, lostLeases: lost, failures: failures)
    }

    @Test func `half of the former rate and two new connections pass`() {
        let result = result(before: 100, after: 50, connections: [2, 1])
        #expect(result.faults.isEmpty && result.newConnections == 3)
        #expect(result.grantsBySecond == [0, 0, 0, 0, 0, 0, 0, 0, 0, 50])
    }

    @Test func `each missed requirement is a fault`() {
        #expect(result(before: 100, after: 49).faults.count == 1)
        #expect(result(before: 0, after: 0).faults.count == 1)
        #expect(result(before: 1, after: 1, connections: [1, 3]).faults.count == 1)
        #expect(result(before: 1, after: 1, lost: 1).faults.count == 1)
        #expect(result(before: 1, after: 1, failures: ["unreachable": 2]).faults == ["calls that failed as unreachable: 2"])
    }
}
