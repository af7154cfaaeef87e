import Redlock
import RedlockTesting
import TestSupport
import Testing

/// What a client keeps for a call that has not returned is bounded, even if that call's task stops running.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct StalledCallerTests {
    /// With two permits, the stalled call is handed both, and may keep only one.
    @Test(arguments: StallingExecutor.Place.allCases, [2, 20])
    func `a stalled call for a permit delays the others for at most 5 s`(place: StallingExecutor.Place, permits: Int) async throws {
        try await withTwoVirtualClients(seeds: 0..<2) { fleet, one, other in
            let pool = other.semaphore("pool", permits: permits)
            var held: [RedlockSemaphore.Permit] = []
            for _ in 0..<permits { held.append(try await pool.acquire()) }
            let hasRun = Shared(false)
            let executor = StallingExecutor.start(on: place) { _ in
                try? await one.semaphore("pool", permits: permits).withPermit(waiting: .seconds(60)) { hasRun.withLock { $0 = true } }
            }
            await fleet.advance(by: .milliseconds(100))
            executor.stall()
            for permit in held { await permit.release() }

            let call = TimedCall(in: fleet) { try await pool.acquire(waiting: .seconds(60)).lease }
            await fleet.advance(by: .seconds(5))
            #expect(call.outcome == .granted)
            #expect(try await pool.usage().inUse <= 2)
            executor.resume()
            try await fleet.advance(until: "the stalled call has had its permit") { hasRun.withLock { $0 } }
            await call.lease?.release()
        }
    }

    /// - Parameter isGranted: whether the call gets the lock for which it waits. Otherwise its wait ends first.
    @Test(arguments: StallingExecutor.Place.allCases, [true, false])
    func `the locks of a stalled call for a set run out`(place: StallingExecutor.Place, isGranted: Bool) async throws {
        try await withTwoVirtualClients(seeds: 0..<2) { fleet, one, other in
            let blocker = try await other.acquire("b")
            let outcome = Shared<Bool?>(nil)
            let executor = StallingExecutor.start(on: place) { _ in
                let options = LeaseOptions(extendsItself: true, maximumHold: .seconds(1))
                let isValid = try? await one.withLock(["a", "b"], ttl: .seconds(2), waiting: .seconds(6), options: options) { $0.isValid }
                outcome.withLock { $0 = isValid ?? false }
            }
            await fleet.advance(by: .seconds(1))
            executor.stall()
            await fleet.advance(by: .seconds(isGranted ? 4 : 5))
            #expect(await fleet.nodes(holding: "a") == 3, "the call still waits, and so keeps its first lock")
            if isGranted { await blocker.release() }
            await fleet.advance(by: .seconds(3))
            #expect(await fleet.nodes(holding: "a") == 0)
            #expect(await fleet.nodes(holding: "b") == (isGranted ? 0 : 3))

            executor.resume()
            try await fleet.advance(until: "the call has ended") { outcome.withLock { $0 != nil } }
            #expect(outcome.withLock { $0 } == isGranted)
            await blocker.release()
        }
    }
}
