import RedlockCore
import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct SeveralLocksTests {
    @Test func `locks that are used as one raise their fencing tokens at the same time`() async throws {
        try await withVirtualClient { fleet, redlock in
            var leases: [Lease] = []
            for number in 0..<8 {
                leases.append(try await redlock.acquire("r\(number)"))
                // Fencing tokens follow the clock, so they differ.
                await fleet.advance(by: .milliseconds(1))
            }
            let largest = leases.map(\.record.fence).max() ?? 0
            let others = leases.count { $0.record.fence < largest }
            try #require(others > 1)
            for node in 1...3 { await fleet.pause(node: node) }
            let raising = Task { [leases] in try await Lease(leases).agreeOnFencingToken(retries: 2) }
            let coordinator = redlock.runtime.coordinators[0]
            await fleet.settle()
            let asking = coordinator.withState { $0.leases.all.count { $0.loopState.status.isExtending } } ?? 0
            #expect(asking >= others, "all ask before the first has an answer")
            for node in 1...3 { await fleet.resume(node: node) }
            try await raising.value
            #expect(leases.map(\.record.fence) == Array(repeating: largest, count: 8))
            for lease in leases { await lease.release() }
        }
    }
}
