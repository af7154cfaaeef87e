import Redlock
import RedlockTesting
import TestSupport
import Testing

/// What holders see of their lease: extensions, its end, and locks that others took away.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct LeaseTests {
    @Test(arguments: [true, false]) func `an extension moves the end forward and keeps the fencing token`(fencing: Bool) async throws {
        try await withVirtualClient({ $0.fencing = fencing }) { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(5), options: .manual)
            let end = fleet.end(of: lease)
            let token = lease.fencingToken
            try await lease.extend(to: .seconds(50))
            #expect(fleet.end(of: lease) > end + .seconds(40))
            let earliest = ContinuousClock.now + lease.remainingValidity
            let validUntil = lease.validUntil
            #expect(validUntil >= earliest && validUntil <= .now + lease.remainingValidity)
            #expect(lease.fencingToken == token && (token > 0) == fencing)
            // Shorter than what is left: nothing gets shorter.
            let longEnd = fleet.end(of: lease)
            try await lease.extend(to: .seconds(1))
            #expect(fleet.end(of: lease) == longEnd)
            await lease.release()
            #expect(!lease.isValid && lease.remainingValidity == .zero)
            let over = await #expect(throws: RedlockError.self) { try await lease.extend() }
            #expect(over?.code == .lost)
        }
    }

    @Test func `several extensions at once are made one after the other`() async throws {
        try await withVirtualClient { _, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(5), options: .manual)
            try await withThrowingTaskGroup(of: Void.self) { group in
                for seconds in 10..<30 { group.addTask { try await lease.extend(to: .seconds(seconds)) } }
                try await group.waitForAll()
            }
            #expect(lease.remainingValidity > .seconds(20))
            await lease.release()
        }
    }

    @Test func `a lease that nobody extends is lost in time, and its release leaves the next holder's key alone`() async throws {
        try await withVirtualClient { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .milliseconds(600), options: .manual)
            let end = fleet.end(of: lease)
            #expect(await lease.waitForLoss() == .notExtended)
            #expect(fleet.elapsed < end)
            let next = try await redlock.acquire("r", ttl: .seconds(30), waiting: .seconds(20), options: .manual)
            #expect(!lease.isValid)
            await lease.release()
            #expect(next.isValid)
            #expect(await fleet.nodes(holding: "r") >= 2)
            await next.release()
        }
    }

    @Test func `a lock that another client took ends the lease at the next extension, and each keeps its own keys until its release`()
        async throws
    {
        try await withVirtualClient { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
            for node in 1...2 { await fleet.wipe(node: node) }
            try await withClient(of: fleet, { $0.nodes.removeLast() }) { other in
                let theirs = try await other.acquire("r", ttl: .seconds(60), options: .manual)
                let error = await #expect(throws: RedlockError.self) { try await lease.extend() }
                #expect(error?.code == .lost && error?.message.contains("the nodes lost the lock's key") == true)
                #expect(error?.nodes.count { $0.outcome == .refused } == 2)
                #expect(!lease.isValid)
                #expect(await lease.waitForLoss() == .refused)
                #expect(await fleet.nodes(holding: "r") == 3, "its work may not have ended yet")
                await lease.release()
                #expect(await fleet.nodes(holding: "r") == 2)
                try await theirs.extend()
                #expect(await fleet.nodes(holding: "r") == 2)
                await theirs.release()
            }
        }
    }

    @Test func `a body that goes on after it was cancelled returns nothing, and keeps its key no longer than it would have had it`()
        async throws
    {
        try await withVirtualClient { fleet, redlock in
            let options = LeaseOptions(extendsItself: true, maximumHold: .milliseconds(800), safetyMargin: .seconds(1))
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("r", ttl: .seconds(2), options: options) { lease in
                    #expect(await lease.waitForLoss() == .maximumHold)
                    #expect(lease.isValid)
                    let extended = redlock.statistics.extended
                    // A task of its own is not cancelled.
                    await Task { while lease.isValid { try? await fleet.clock.sleep(for: .milliseconds(5)) } }.value
                    #expect(redlock.statistics.extended == extended)
                    return 1
                }
            }
            #expect(error?.code == .lost && error?.description.contains("finished after the lease had expired") == true)
            #expect(redlock.statistics.lost == 1)
            try await redlock.withLock("r", ttl: .seconds(5), waiting: .seconds(20)) { _ in }
        }
    }

    /// Compiles only if the body is on the caller's actor: it changes the actor's state without an await.
    private actor Till {
        private(set) var takings = 0

        func take(_ redlock: Redlock) async throws {
            try await redlock.withLock("till", ttl: .seconds(10)) { _ in self.takings += 1 }
        }
    }

    @Test func `the body runs on its caller's actor`() async throws {
        try await withVirtualClient(nodes: 1) { _, redlock in
            let till = Till()
            for _ in 0..<3 { try await till.take(redlock) }
            #expect(await till.takings == 3)
        }
    }
}
