import Redlock
import RedlockCore
import RedlockTesting
import TestSupport
import Testing

/// A client that may not run scripts, on nodes that refuse them.
@Suite("Without scripts", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct WithoutScriptsTests {
    private func withClient(_ body: @escaping @Sendable (TestFleet, Redlock) async throws -> Void) async throws {
        try await inEachOrder { fleet in
            await fleet.refuseScripts()
            var configuration = fleet.configuration
            configuration.usesScripts = false
            configuration.fencing = false
            let redlock = try Redlock(configuration: configuration)
            try await body(fleet, redlock)
            await redlock.shutdown()
        }
    }

    @Test("A lock is taken, extended and released, and others wait for it")
    func lock() async throws {
        try await withClient { fleet, redlock in
            let lease = try await redlock.acquire("job", ttl: .seconds(10), options: .manual)
            let end = fleet.end(of: lease)
            await fleet.advance(by: .seconds(1))
            try await lease.extend()
            #expect(fleet.end(of: lease) == end + .seconds(1) && lease.fencingToken == 0)
            #expect(try await redlock.tryAcquire("job", ttl: .seconds(10), options: .manual) == nil)
            let waiting = Task { try await redlock.acquire("job", ttl: .seconds(10), waiting: .seconds(30), options: .manual) }
            await lease.release()
            let next = try await waiting.value
            #expect(next.isValid)
            await next.release()
            #expect(try #require(fleet.nodesRightNow(holding: "job")) < 2, "a majority has deleted it")
            // Free at once, and not when an expiry comes.
            let last = try await redlock.tryAcquire("job", ttl: .seconds(10), options: .manual)
            #expect(last != nil)
            await last?.release()
        }
    }

    @Test("Neither an extension nor a release touches another client's key, and the holder is told")
    func taken() async throws {
        try await withClient { fleet, redlock in
            let lease = try await redlock.acquire("job", ttl: .seconds(10), options: .manual)
            await fleet.take("job")
            let error = await #expect(throws: RedlockError.self) { try await lease.extend() }
            #expect(error?.code == .lost && !lease.isValid)
            await lease.release()
            #expect(await fleet.nodes(holding: "job") == 3)
        }
    }

    @Test("A lock that was deleted is not stored again")
    func deleted() async throws {
        try await withClient { fleet, redlock in
            let lease = try await redlock.acquire("job", ttl: .seconds(10), options: .manual)
            for node in 1...3 { await fleet.wipe(node: node) }
            let error = await #expect(throws: RedlockError.self) { try await lease.extend() }
            #expect(error?.code == .lost)
            #expect(await fleet.nodes(holding: "job") == 0)
        }
    }

    @Test("What needs scripts is refused before a node is asked")
    func refused() async throws {
        try await withClient { fleet, redlock in
            func refuses(_ body: () async throws -> Void) async {
                let error = await #expect(throws: RedlockError.self) { try await body() }
                #expect(
                    error?.code == .invalidConfiguration && error?.message.contains("needs scripts") == true, "\(error.debugDescription)")
                #expect(error?.message.contains("fencing") == false, "it is off already")
            }
            await refuses { _ = try await redlock.acquire("a", .shared, ttl: .seconds(10), options: .manual) }
            await refuses { try await redlock.lead("a", ttl: .seconds(10)) { _ in } }
            #expect(await fleet.nodes(holding: "a") == 0)
            let lease = try await redlock.acquire("a", ttl: .seconds(10), options: .manual)
            await refuses { try await lease.downgrade() }
            await refuses { try await lease.extend(to: .seconds(20)) }
            #expect(lease.isValid && lease.mode == .exclusive)
            await lease.release()
            // The rest of the family is made of plain locks.
            let both = try await redlock.acquire(["a", "b"], ttl: .seconds(10))
            await both.release()
            let permit = try await redlock.semaphore("s", permits: 2).acquire(ttl: .seconds(10), options: .manual)
            await permit.lease.release()
        }
    }

    @Test("A client with scripts and one without exclude each other, and the queued one is served")
    func mixed() async throws {
        try await inEachOrder { fleet in
            var configuration = fleet.configuration
            let scripted = try Redlock(configuration: configuration)
            configuration.usesScripts = false
            configuration.fencing = false
            let plain = try Redlock(configuration: configuration)

            let first = try await scripted.acquire("job", ttl: .seconds(10), options: .manual)
            #expect(try await plain.tryAcquire("job", ttl: .seconds(10), options: .manual) == nil)
            await first.release()
            let second = try await plain.acquire("job", ttl: .seconds(10), waiting: .seconds(30), options: .manual)
            let waiting = Task { try await scripted.acquire("job", ttl: .seconds(10), waiting: .seconds(30), options: .manual) }
            #expect(try await scripted.tryAcquire("job", .shared, ttl: .seconds(10), options: .manual) == nil)
            await second.release()
            let third = try await waiting.value
            #expect(third.isValid)
            await third.release()
            await plain.shutdown()
            await scripted.shutdown()
        }
    }
}
