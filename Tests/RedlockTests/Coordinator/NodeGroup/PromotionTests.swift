import Redlock
import RedlockNodeModel
import RedlockTesting
import TestSupport
import Testing

/// Nodes that fail over, and holders that outlive the loss of their only node's data (Protocol.md#nodes-that-fail-over).
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct PromotionTests {
    /// With these settings, Q is 20.2 s and W is 5 s. X is 7 s, and 7.7 s with the allowances for a fast clock.
    @Sendable private static func failsOver(_ configuration: inout RedlockConfiguration) {
        configuration.maxTTL = .seconds(20)
        configuration.failover = .seconds(2)
    }

    @Test(arguments: [LockMode.exclusive, .shared])
    func `a holder keeps its lock when its only node fails over`(mode: LockMode) async throws {
        try await withVirtualClient(nodes: 1, Self.failsOver) { fleet, mine in
            try await mine.withLock("r", mode, ttl: .seconds(20)) { lease in
                try await fleet.failOver(node: 1)
                try await withClient(of: fleet, Self.failsOver) { theirs in
                    let error = await #expect(throws: RedlockError.self) {
                        try await theirs.acquire("r", ttl: .seconds(5), waiting: .seconds(60), options: .manual)
                    }
                    #expect(error?.code == .contended)
                }
                #expect(fleet.elapsed >= .seconds(60))
                #expect(lease.isValid && !Task.isCancelled)
            }
        }
    }

    @Test func `a holder whose lease ends before the former primary's votes do loses its lock`() async throws {
        try await withVirtualClient(nodes: 1, Self.failsOver) { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(6), options: .extending)
            try await fleet.failOver(node: 1)
            #expect(await lease.waitForLoss() == .unreachable)
            #expect(fleet.elapsed < .seconds(6))
        }
    }

    @Test(arguments: [1, 3])
    func `new locks pause for X plus Q after a failover, and then get larger fencing tokens`(nodes: Int) async throws {
        try await withVirtualClient(nodes: nodes, Self.failsOver) { fleet, redlock in
            let first = try await redlock.acquire("r", ttl: .seconds(5), options: .manual)
            await first.release()
            for node in 1...nodes { try await fleet.failOver(node: node) }
            let promotedAt = fleet.elapsed
            await fleet.advance(by: .seconds(5))
            #expect(redlock.outage?.description.contains("failed over") == true, "\(String(describing: redlock.outage))")
            let second = try await redlock.acquire("r", ttl: .seconds(5), waiting: .seconds(60), options: .manual)
            #expect((Duration.milliseconds(27_800) ... .seconds(30)).contains(fleet.elapsed - promotedAt))
            #expect(second.fencingToken > first.fencingToken)
            await second.release()
        }
    }

    @Test(arguments: [false, true])
    func `a clock step does not shorten the pause, even if the client connects again`(isSeenAtOnce: Bool) async throws {
        // X + Q is over 41 s, so the pause outlasts the quarantine for the step.
        try await withVirtualClient(nodes: 1) { configuration in
            configuration.maxTTL = .seconds(20)
            configuration.failover = .seconds(15)
        } _: { fleet, redlock in
            try await redlock.withLock("r", ttl: .seconds(5)) {}
            try await fleet.failOver(node: 1)
            let promotedAt = fleet.elapsed
            await fleet.advance(by: .seconds(2))
            if isSeenAtOnce { await fleet.stepClock(node: 1, by: .seconds(120)) }
            await fleet.advance(by: .seconds(2))
            // The lookup expires while the node is silent, which ends the connection.
            await fleet.pause(node: 1)
            await fleet.advance(by: .seconds(10))
            if !isSeenAtOnce { await fleet.stepClock(node: 1, by: .seconds(120)) }
            await fleet.resume(node: 1)
            try await redlock.withLock("r", ttl: .seconds(5), waiting: .seconds(90)) {}
            #expect((Duration.seconds(41) ... .seconds(50)).contains(fleet.elapsed - promotedAt))
        }
    }

    @Test func `a clock step does not let a planned failover end the pause`() async throws {
        try await withVirtualClient(nodes: 1) { configuration in
            configuration.maxTTL = .seconds(20)
            configuration.failover = .seconds(15)
        } _: { fleet, redlock in
            try await redlock.withLock("r", ttl: .seconds(5)) {}
            try await fleet.failOver(node: 1)
            let promotedAt = fleet.elapsed
            await fleet.advance(by: .seconds(2))
            await fleet.stepClock(node: 1, by: .seconds(120))
            // Lookups store the stepped time in the marker, which then says that they came after the pause.
            await fleet.advance(by: .seconds(8))
            try await fleet.failOverAsPlanned(node: 1)
            try await redlock.withLock("r", ttl: .seconds(5), waiting: .seconds(90)) {}
            #expect(fleet.elapsed - promotedAt >= .seconds(41))
        }
    }

    /// A client that connects after the step finds the pause over and the key expired, and can take the lock.
    @Test(arguments: [false, true])
    func `a holder is told to stop if a clock step ends the pause and its key`(extendsAtOnce: Bool) async throws {
        try await withVirtualClient(nodes: 1, Self.failsOver) { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(20), options: .extending)
            try await fleet.failOver(node: 1)
            await fleet.advance(by: .seconds(10))
            try await lease.extend()
            await fleet.stepClock(node: 1, by: .seconds(120))
            let steppedAt = fleet.elapsed
            // This extension is answered before the client has seen the step.
            if extendsAtOnce { await #expect(throws: RedlockError.self) { try await lease.extend() } }
            #expect(await lease.waitForLoss() == .refused)
            #expect(fleet.elapsed - steppedAt <= .seconds(2))
        }
    }

    @Test func `a holder learns of its lost key even if the role check behind its extension gets an error`() async throws {
        try await withVirtualClient(nodes: 1, Self.failsOver) { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(20), options: .manual)
            await fleet.advance(by: .milliseconds(100))
            await fleet.free("r")
            await fleet.delay(node: 1, by: .milliseconds(100))
            let extending = Task { try await lease.extend() }
            // The extension has restored the key by then, and the role is checked when its reply arrives.
            await fleet.advance(by: .milliseconds(50))
            await fleet.complain("BUSY Redis is busy running a script.")
            let error = await #expect(throws: RedlockError.self) { try await extending.value }
            #expect(error?.code == .lost)
            #expect(await lease.waitForLoss() == .refused)
        }
    }

    @Test(arguments: [1, 3])
    func `planned failovers cost no lock and no pause, and a release reaches the heir`(nodes: Int) async throws {
        try await withVirtualClient(nodes: nodes, Self.failsOver) { fleet, redlock in
            let held = try await redlock.acquire("held", ttl: .seconds(6), options: .extending)
            var token: UInt64 = 0
            for _ in 0..<3 {
                let released = try await redlock.acquire("r", ttl: .seconds(20), options: .manual)
                #expect(released.fencingToken > token)
                token = released.fencingToken
                for node in 1...nodes { try await fleet.failOverAsPlanned(node: node) }
                let promotedAt = fleet.elapsed
                await released.release()
                try await redlock.withLock("r", ttl: .seconds(5)) {}
                #expect(fleet.elapsed - promotedAt < .seconds(2))
                await fleet.advance(by: .seconds(7))
                try await withClient(of: fleet, Self.failsOver) { theirs in
                    let lease = try await theirs.tryAcquire("held", ttl: .seconds(5), options: .manual)
                    #expect(lease == nil)
                }
            }
            #expect(held.isValid)
            await held.release()
        }
    }

    @Test(arguments: ["one lock", "several locks", "a permit"])
    func `a call that a pause outlasts gives up at once, and says when to come back`(kind: String) async throws {
        try await withVirtualClient(nodes: 1, Self.failsOver) { fleet, redlock in
            func lock(waiting: Duration) async throws {
                switch kind {
                case "one lock": try await redlock.withLock("r", ttl: .seconds(5), waiting: waiting) {}
                case "several locks": try await redlock.withLock(["r", "s"], ttl: .seconds(5), waiting: waiting) {}
                default: try await redlock.semaphore("p", permits: 2).withPermit(ttl: .seconds(5), waiting: waiting) { _ in }
                }
            }
            try await lock(waiting: .seconds(10))
            try await fleet.failOver(node: 1)
            await fleet.advance(by: .seconds(5))
            let askedAt = fleet.elapsed
            let error = await #expect(throws: RedlockError.self) { try await lock(waiting: .seconds(10)) }
            #expect(error?.code == .unreachable)
            #expect(fleet.elapsed - askedAt < .seconds(1))
            let retryAfter = try #require(error?.retryAfter)
            await fleet.advance(by: retryAfter - .seconds(1))
            #expect(redlock.outage != nil)
            try await lock(waiting: .seconds(2))
        }
    }

    @Test func `an outage without a known end has no retryAfter`() async throws {
        try await withVirtualClient(nodes: 1, Self.failsOver) { fleet, redlock in
            await fleet.kill(node: 1)
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.acquire("r", ttl: .seconds(5), waiting: .seconds(3), options: .manual)
            }
            #expect(error?.code == .unreachable && error?.retryAfter == nil)
        }
    }

    @Test func `one of three nodes that fails over causes no pause and no loss`() async throws {
        try await withVirtualClient(nodes: 3, Self.failsOver) { fleet, redlock in
            let held = try await redlock.acquire("held", ttl: .seconds(3), options: .extending)
            await fleet.kill(node: 2)
            try await fleet.failOver(node: 2)
            for _ in 0..<30 {
                let askedAt = fleet.elapsed
                try await redlock.withLock("r", ttl: .seconds(3)) {}
                #expect(fleet.elapsed == askedAt)
                await fleet.advance(by: .seconds(1))
            }
            #expect(held.isValid)
            #expect(await fleet.nodes(holding: "held") == 3)
            await held.release()
        }
    }

    @Test func `a new connection to a replica keeps the reason for its refusal`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            await fleet.alter(node: 1) { server, _ in server.isReplica = true }
            try await withClient(of: fleet) { redlock in
                await fleet.advance(by: .milliseconds(10))
                let commands = await fleet.commands()
                // The first heartbeat, which replaces the connection, comes later.
                await fleet.advance(by: .milliseconds(500))
                #expect(await fleet.commands() == commands)
                #expect(redlock.outage?.nodes.first?.reason?.contains("is a replica, which") == true)
            }
        }
    }

    @Test func `a client without the setting counts a promoted replica's votes only after a long pause`() async throws {
        try await withVirtualClient(nodes: 1, { $0.maxTTL = .seconds(3) }) { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(3), options: .extending)
            try await fleet.failOver(node: 1)
            #expect(await lease.waitForLoss() == .refused)
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.acquire("r", ttl: .seconds(3), waiting: .seconds(60), options: .manual)
            }
            #expect(error?.code == .unreachable)
            try await redlock.withLock("r", ttl: .seconds(3), waiting: .seconds(75)) {}
        }
    }

    @Test(arguments: [LockMode.exclusive, .shared])
    func `a holder keeps its lock when its only node restarts empty`(mode: LockMode) async throws {
        try await withVirtualClient(nodes: 1, { $0.maxTTL = .seconds(3) }) { fleet, mine in
            try await mine.withLock("r", mode, ttl: .seconds(3)) { lease in
                try await fleet.restartNow(node: 1)
                try await withClient(of: fleet, { $0.maxTTL = .seconds(3) }) { theirs in
                    let error = await #expect(throws: RedlockError.self) {
                        try await theirs.acquire("r", ttl: .seconds(1), waiting: .seconds(15), options: .manual)
                    }
                    #expect(error?.code == .contended)
                }
                #expect(fleet.elapsed >= .seconds(15))
                #expect(lease.isValid && !Task.isCancelled)
            }
        }
    }
}
