import RedlockCore
import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

/// A question about a set doesn't visit each lock, and still gets the answer that a visit would give.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct SetSummaryTests {
    @Test func `the earliest deadline is exact, and only a deadline that has moved costs a further reading`() {
        var deadlines = (0..<100).map { Instant(nanoseconds: $0 * 37 % 100) }
        var earliest = EarliestDeadline(among: deadlines.count)
        _ = earliest.find { deadlines[$0] }
        var readings = 0
        for step in 0..<1_000 {
            deadlines[step * 13 % 100] = deadlines[step * 13 % 100] + .milliseconds(Int64(step % 7))
            let found = earliest.find {
                readings += 1
                return deadlines[$0]
            }
            #expect(found == deadlines.min() && earliest.lowerBound == found)
        }
        #expect(readings <= 2 * 1_000)
    }

    @Test func `a reentrant call registers with no single lock`() async throws {
        try await withVirtualClient(nodes: 1, seeds: 0..<1) { _, redlock in
            try await redlock.withLock(["a", "b", "c"]) { lease in
                let before = lease.parts.map { $0.record.whenOver { _ in } }
                try await redlock.withLock("b", options: .reentrant) { _ in }
                #expect(lease.parts.map { $0.record.whenOver { _ in } } == before.map { $0 + 1 })
            }
        }
    }

    @Test(arguments: [LeaseRecord.Phase.lost, .released])
    func `a set is invalid as soon as one lock has ended, before any observer is told`(phase: LeaseRecord.Phase) async throws {
        try await withVirtualClient(nodes: 1, seeds: 0..<1) { _, redlock in
            let lease = try await redlock.acquire(["a", "b", "c"])
            lease.parts[1].record.end(.mustStop)
            #expect(lease.isValid)
            lease.parts[1].record.end(phase)
            #expect(!lease.isValid && lease.remainingValidity == .zero)
            #expect(!Lease(lease.parts).isValid, "a lock can end before its set is formed")
            await lease.release()
        }
    }

    @Test func `a set's validity follows whichever lock ends first`() async throws {
        try await withVirtualClient(nodes: 1, seeds: 0..<1) { fleet, redlock in
            let first = try await redlock.acquire("a", ttl: .seconds(2), options: .manual)
            let second = try await redlock.acquire("b", ttl: .seconds(4), options: .manual)
            let lease = Lease([first, second])
            #expect(lease.remainingValidity == first.remainingValidity)
            try await first.extend(to: .seconds(20))
            await fleet.advance(by: .seconds(3))
            #expect(lease.isValid && lease.remainingValidity == second.remainingValidity)
            #expect(lease.summary?.stopAt == second.record.stopAt)
            await fleet.advance(by: second.remainingValidity)
            #expect(first.isValid && !lease.isValid)
            await lease.release()
        }
    }

    @Test func `the loss of another lock cancels a reentrant body`() async throws {
        try await withVirtualClient(nodes: 1, seeds: 0..<1) { fleet, redlock in
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock(["a", "b", "c"]) { _ in
                    await fleet.free("c")
                    await fleet.take("c")
                    try await redlock.withLock("a", options: .reentrant) { _ in
                        await fleet.advance(by: .seconds(30))
                        #expect(Task.isCancelled)
                    }
                }
            }
            #expect(error?.code == .lost && error?.resource == "c")
        }
    }
}
