import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Releases that the nodes answer with an error.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct RejectedReleaseTests {
    private static let clusterDown = "CLUSTERDOWN The cluster is down"

    @Test(arguments: [1, 8, 20])
    func `the lock is free within a quarter of the fault's length after it`(seconds: Int) async throws {
        try await withVirtualClient({ $0.attemptTimeout = .milliseconds(500) }) { fleet, redlock in
            let lease = try await redlock.acquire("a", ttl: .seconds(60), options: .manual)
            await fleet.complain(Self.clusterDown)
            await lease.release()
            await fleet.advance(by: .seconds(seconds) - fleet.elapsed)
            #expect(await fleet.nodes(holding: "a") == 3)
            await fleet.complain(nil)
            await fleet.advance(by: .seconds(seconds) / 4 + .milliseconds(150))
            #expect(await fleet.nodes(holding: "a") == 0)
        }
    }

    @Test func `a grant whose role check gets an error is rolled back when the errors end`() async throws {
        try await withVirtualClient(nodes: 1) { fleet, redlock in
            try await redlock.withLock("warm") {}
            // After eight refusals, the checks follow the grant's reply, and no longer its request.
            await fleet.take("taken")
            for _ in 0..<8 { #expect(try await redlock.tryAcquire("taken") == nil) }
            await fleet.delay(node: 1, by: .milliseconds(100))
            let acquiring = Task { try await redlock.tryAcquire("a", ttl: .seconds(60), options: .manual) }
            await fleet.advance(by: .milliseconds(50))
            await fleet.complain("BUSY Redis is busy running a script.")
            let error = await #expect(throws: RedlockError.self) { try await acquiring.value }
            #expect(error?.code == .unreachable)
            await fleet.advance(by: .seconds(1))
            #expect(await fleet.nodes(holding: "a") == 1)
            await fleet.complain(nil)
            await fleet.advance(by: .seconds(2))
            #expect(await fleet.nodes(holding: "a") == 0)
        }
    }

    @Test func `a shutdown sends a rejected release once more, although its timer is far away`() async throws {
        try await withVirtualClient({ $0.attemptTimeout = .milliseconds(100) }) { fleet, redlock in
            let lease = try await redlock.acquire("a", ttl: .seconds(60), options: .manual)
            await fleet.complain(Self.clusterDown)
            await lease.release()
            await fleet.advance(by: .seconds(20))
            await fleet.complain(nil)
            await redlock.shutdown()
            #expect(fleet.nodesRightNow(holding: "a") == 0)
        }
    }

    @Test(arguments: [["a"], ["a", "b"]])
    func `waiting for a release ends with the errors, or at its limit`(names: [String]) async throws {
        try await withVirtualClient({ $0.attemptTimeout = .milliseconds(100) }) { fleet, redlock in
            let lease = try await redlock.acquire(names, ttl: .seconds(60))
            await fleet.complain(Self.clusterDown)
            await lease.release()
            #expect(await !lease.waitForConfirmedRelease(within: .seconds(1)))
            await fleet.complain(nil)
            #expect(await lease.waitForConfirmedRelease(within: .seconds(1)))
            for name in names { #expect(await fleet.nodes(holding: name) == 0) }
        }
    }

    @Test func `a cooldown is stored when the errors end, and its own token does not count as another holder`() async throws {
        try await withVirtualClient({ $0.attemptTimeout = .milliseconds(100) }) { fleet, redlock in
            let lease = try await redlock.acquire("a", ttl: .seconds(60), options: .extending(atLeast: .seconds(3600)))
            await fleet.complain(Self.clusterDown)
            await lease.release()
            let storing = Task { try await lease.storeCooldown(within: .seconds(300)) }
            await fleet.advance(by: .seconds(20))
            await fleet.complain(nil)
            try await storing.value
            #expect(!lease.hasUnconfirmedCooldown)
        }
    }

    @Test func `an attempt that all nodes have failed leaves no release for the shutdown to wait for`() async throws {
        try await withVirtualClient { fleet, redlock in
            try await redlock.withLock("warm") { _ in }
            await fleet.complain(Self.clusterDown)
            let error = await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("a") }
            #expect(error?.code == .unreachable)
            let failedAt = fleet.elapsed
            await redlock.shutdown()
            #expect(fleet.elapsed == failedAt)
        }
    }
}
