import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Which calls succeed, and which leases renew. In virtual time.
@Suite(.takesTurns, .timeLimit(.minutes(2)), .namesSeed) struct OutcomeTests {
    enum Call: CaseIterable { case lock, ifAvailable, shared, several, permit, reentrant }

    /// Makes a call whose closure returns without an error when it is cancelled, as after a `for await` loop.
    private func make(_ call: Call, with redlock: Redlock, in fleet: TestFleet, after begin: @escaping @Sendable () async -> Void)
        async throws
    {
        let work: @Sendable () async -> Void = {
            await begin()
            try? await fleet.clock.sleep(for: .seconds(600))
        }
        switch call {
        case .lock: try await redlock.withLock("a") { await work() }
        case .ifAvailable: try await redlock.withLockIfAvailable("a") { await work() }
        case .shared: try await redlock.withLock("a", .shared) { await work() }
        case .several: try await redlock.withLock(["a", "b"]) { await work() }
        case .permit: try await redlock.semaphore("a", permits: 2).withPermit { _ in await work() }
        case .reentrant:
            try await redlock.withUninterruptedLock("a") { _ in try await redlock.withLock("a", options: .reentrant) { await work() } }
        }
    }

    @Test(arguments: Call.allCases) func `a closure that was told to stop has no result, even if it returns in time`(call: Call)
        async throws
    {
        try await withVirtualClient(seeds: 0..<2) { fleet, redlock in
            let error = await #expect(throws: RedlockError.self) {
                try await make(call, with: redlock, in: fleet) { for node in 1...2 { await fleet.pause(node: node) } }
            }
            let ofClosure = call == .reentrant ? error?.underlyingError as? RedlockError : error
            #expect(error?.code == .lost && ofClosure?.message.contains("may be incomplete") == true)
            for node in 1...2 { await fleet.resume(node: node) }
            await fleet.advance(by: .seconds(60))
            #expect(redlock.statistics.lost == 1)
        }
    }

    @Test func `a closure that a shutdown has stopped has no result`() async throws {
        try await withVirtualClient(seeds: 0..<2) { fleet, redlock in
            let call = Task { try await make(.lock, with: redlock, in: fleet) {} }
            await fleet.advance(by: .seconds(1))
            await redlock.shutdown(grace: .seconds(1))
            #expect(await #expect(throws: RedlockError.self) { try await call.value }?.code == .shutDown)
        }
    }

    @Test func `a closure decides for itself what its caller's cancellation means`() async throws {
        try await withVirtualClient(seeds: 0..<2) { fleet, redlock in
            let call = Task { try await make(.lock, with: redlock, in: fleet) {} }
            await fleet.advance(by: .seconds(1))
            call.cancel()
            try await call.value
            #expect(redlock.statistics.lost == 0)
        }
    }

    @Test func `an uninterrupted closure that ends within the safety margin keeps its result`() async throws {
        try await withVirtualClient(seeds: 0..<2) { fleet, redlock in
            let loss = try await redlock.withUninterruptedLock("a") { lease in
                for node in 1...2 { await fleet.pause(node: node) }
                return await lease.waitForLoss()
            }
            #expect(loss == .unreachable)
        }
    }

    @Test func `a lease with a ttl renews, unless it is manual`() async throws {
        try await withVirtualClient(seeds: 0..<2) { fleet, redlock in
            let ttl = Duration.seconds(4)
            let semaphore = redlock.semaphore("permits", permits: 2)
            let leases = [
                try await redlock.acquire("a", ttl: ttl), try await redlock.tryAcquire("b", ttl: ttl),
                try await redlock.acquire("c", .shared, ttl: ttl), try await semaphore.acquire(ttl: ttl).lease,
                try await semaphore.tryAcquire(ttl: ttl)?.lease, try await redlock.acquire("manual", ttl: ttl, options: .manual),
            ]
            await fleet.advance(by: ttl * 3)
            #expect(leases.map { $0?.isValid } == [true, true, true, true, true, false])
            for lease in leases { await lease?.release() }
        }
    }
}
