import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A service may have types with the names of ours.
private struct Lease { let house = 7 }
private struct Leader {}

@Suite("Names and defaults", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct NamesTests {
    private func fencingToken(_ lease: Redlock.Lease, _ options: Redlock.LeaseOptions = .extending) -> Int64 { lease.fencingToken }

    @Test("The shortest lock has a ttl of 30 s, or the longest that is allowed")
    func defaultTTL() async throws {
        #expect(Lease().house == 7)
        try await inEachOrder { fleet in
            for longest: Duration in [.seconds(60), .seconds(5)] {
                var configuration = fleet.configuration
                configuration.maxTTL = longest
                let redlock = try Redlock(configuration: configuration)
                let limit = min(longest, .seconds(30))
                @Sendable func expectDefault(_ lease: Redlock.Lease) {
                    #expect(lease.remainingValidity > limit * 0.9 && lease.remainingValidity < limit)
                }
                try await redlock.withLock("stock/42") { lease in
                    expectDefault(lease)
                    #expect(fencingToken(lease) > 0)
                }
                try await redlock.withUninterruptedLock("stock/42") { expectDefault($0) }
                try await redlock.withLock(["a", "b"]) { expectDefault($0) }
                try await redlock.semaphore("reports", permits: 2).withPermit { permit in
                    expectDefault(permit.lease)
                    #expect(permit.fencingToken == permit.lease.fencingToken)
                }
                await #expect(throws: CancellationError.self) {
                    try await redlock.lead("scheduler") { term in
                        expectDefault(term.lease)
                        #expect(term.fencingToken == term.lease.fencingToken)
                        throw CancellationError()
                    }
                }
                await redlock.shutdown()
            }
        }
    }

    @Test("A lease extends itself until it is released, unless it is manual")
    func byHand() async throws {
        try await inEachOrder { fleet in
            var configuration = fleet.configuration
            configuration.maxTTL = .seconds(2)
            let redlock = try Redlock(configuration: configuration)
            let semaphore = redlock.semaphore("reports", permits: 2)
            let kept = [
                try await redlock.acquire("a"), try #require(try await redlock.tryAcquire("b")), try await semaphore.acquire().lease,
                try #require(try await semaphore.tryAcquire()).lease,
            ]
            let timed = [
                try await redlock.acquire("c", ttl: .seconds(1), options: .manual),
                try #require(try await redlock.tryAcquire("d", ttl: .seconds(1), options: .manual)),
            ]
            for lease in timed { #expect(await lease.waitForLoss() == .notExtended) }
            await fleet.advance(by: configuration.maxTTL * 3)
            for lease in kept {
                #expect(lease.isValid)
                await lease.release()
            }
            await redlock.shutdown()
        }
    }
}
