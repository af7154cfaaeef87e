import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A node that forgot its locks cannot vote (Protocol.md#votes).
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct QuarantineTests {
    /// The simulator shows that this needs the quarantine: its mutant `noQuarantine` gives the lock to two.
    @Test(arguments: [2, 3])
    func `a majority that restarts gives the lock to nobody before the holder's lease is over`(nodes: Int) async throws {
        try await withVirtualClient(nodes: nodes, { $0.maxTTL = .seconds(3) }) { fleet, mine in
            try await withClient(of: fleet, { $0.maxTTL = .seconds(3) }) { theirs in
                let lease = try await mine.acquire("r", ttl: .seconds(3), options: .extending)
                for node in 1...(nodes / 2 + 1) { try await fleet.restartNow(node: node) }
                // The lease can neither be extended nor taken. The holder is told to stop, and only then can another client get the lock.
                let loss = Task { await lease.waitForLoss() }
                let next = try await theirs.acquire("r", ttl: .seconds(1), waiting: .seconds(50), options: .manual)
                #expect(!lease.isValid)
                #expect(next.fencingToken > lease.fencingToken)
                #expect(await loss.value == .unreachable)
                await next.release()
            }
        }
    }

    @Test(arguments: ["one lock", "several locks", "a permit"])
    func `a call that a quarantine outlasts gives up at once, and one that outlasts it gets the lock`(kind: String) async throws {
        try await withVirtualClient(seeds: 0..<2) { fleet, redlock in
            func lock() async throws {
                switch kind {
                case "one lock": try await redlock.withLock("r") {}
                case "several locks": try await redlock.withLock(["r", "s"]) {}
                default: try await redlock.semaphore("p", permits: 2).withPermit { _ in }
                }
            }
            try await lock()
            for node in 1...2 { try await fleet.restartNow(node: node) }
            await fleet.advance(by: .seconds(1))
            let askedAt = fleet.elapsed
            let error = await #expect(throws: RedlockError.self) { try await lock() }
            #expect(error?.code == .unreachable && fleet.elapsed - askedAt < .seconds(1))
            await fleet.advance(by: try #require(error?.retryAfter) - .seconds(5))
            #expect(redlock.outage != nil)
            try await lock()
        }
    }

    @Test func `a call waits if a node that is only silent could complete the quorum`() async throws {
        try await withVirtualClient { fleet, redlock in
            try await redlock.withLock("r") {}
            try await fleet.restartNow(node: 1)
            await fleet.pause(node: 2)
            async let isValid = redlock.withLock("r") { $0.isValid }
            await fleet.advance(by: .seconds(4))
            await fleet.resume(node: 2)
            let wasValid = try await isValid
            #expect(wasValid)
        }
    }

    @Test
    func `the error names the nodes and the seconds left, and only a client that has not seen the nodes before is told of throwaway`()
        async throws
    {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            try await redlock.withLock("a") {}
            for node in 1...3 { try await fleet.restartNow(node: node) }
            let newcomer = try Redlock(configuration: fleet.configuration)
            for (client, isTold) in [(redlock, false), (newcomer, true)] {
                var error: RedlockError?
                try await fleet.advance(until: "the client knows of the quarantine") {
                    do { try await client.withLockIfAvailable("a") {} } catch let thrown as RedlockError { error = thrown }
                    return error?.nodes.allSatisfy { $0.reason?.contains("is paused") == true } == true && client.outage?.retryAfter != nil
                }
                let text = try #require(error?.description)
                #expect(text.contains("add ?throwaway=true") == isTold && !text.contains("admit"), "\(text)")
                let outage = try #require(client.outage)
                #expect(outage.code == .unreachable && outage.message.contains("cannot lock anything") && outage.nodes.count == 3)
                #expect(outage.message.contains("throwaway") == isTold, "the same words as in the error")
                #expect(error?.code == .unreachable && error?.nodes.count { $0.outcome == .notAsked } == 3)
                #expect(text.contains(/are paused .*; wait [56]\d s/) && fleet.urls.allSatisfy { text.contains($0) }, "\(text)")
                await client.shutdown()
            }
            #expect(await fleet.nodes(holding: "a") == 0)
        }
    }
}

extension TestFleet {
    /// The node forgets everything, and its votes do not count for a while.
    func restartNow(node: Int) async throws {
        await kill(node: node)
        try await restart(node: node)
    }
}
