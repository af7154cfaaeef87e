import Redlock
import RedlockTesting
import TestSupport
import Testing

/// What a test of a service can do with a `TestFleet`. No redis-server is needed.
@Suite("TestFleet", .takesTurns, .timeLimit(.minutes(1)))
struct TestFleetTests {
    @Test("A lock is held on its nodes, with rising fencing tokens, and gone after the release")
    func lock() async throws {
        try await withClient { fleet, redlock in
            let first = try await redlock.withLock("stock", ttl: .seconds(10)) { lease in
                #expect(await fleet.nodes(holding: "stock") >= 2)
                let other = try await redlock.tryAcquire("other", ttl: .seconds(10), options: .manual)
                #expect(other != nil)
                await other?.release()
                return lease.fencingToken
            }
            #expect(await fleet.nodes(holding: "stock") < 2, "a majority has deleted it")
            let second = try await redlock.withLock("stock", ttl: .seconds(10)) { $0.fencingToken }
            #expect(second > first && first > 0)
        }
    }

    @Test("Another client's lock is waited for, and obtained once it is free")
    func taken() async throws {
        try await withClient { fleet, redlock in
            await fleet.take("job")
            let refused = try await redlock.tryAcquire("job", ttl: .seconds(10), options: .manual)
            #expect(refused == nil)
            let waiting = Task { try await redlock.acquire("job", ttl: .seconds(10), waiting: .seconds(30), options: .manual) }
            await fleet.free("job")
            let lease = try await waiting.value
            #expect(lease.isValid)
            await lease.release()
            await fleet.take("job", for: .milliseconds(50))
            try await redlock.withLock("job", waiting: .seconds(30)) { #expect($0.isValid) }
        }
    }

    @Test("A shared lock can be force-released, and its readers lose it")
    func shared() async throws {
        try await withClient { fleet, redlock in
            let reader = try await redlock.acquire("catalogue", .shared, ttl: .seconds(10), options: .manual)
            try await spread(reader, in: fleet)
            await fleet.free("catalogue")
            #expect(await fleet.nodes(holding: "catalogue") == 0)
            await fleet.advance(by: .milliseconds(1))
            try await redlock.withLock("catalogue", waiting: .zero) { #expect($0.isValid) }
        }
    }

    @Test("A fleet has five nodes, numbered from 1")
    func numbers() async throws {
        let fleet = try await TestFleet()
        let redlock = try Redlock(configuration: fleet.configuration)
        #expect(fleet.urls.count == 5)
        await fleet.kill(node: 1)
        await fleet.kill(node: 5)
        let lease = try await redlock.acquire("job", ttl: .seconds(60), options: .manual)
        await fleet.kill(node: 1)
        try await lease.extend()
        await fleet.pause(node: 2)
        await fleet.resume(node: 2)
        try await lease.extend()
        await lease.release()
        await redlock.shutdown()
    }

    @Test("Two of five nodes may be down, frozen or slow, and three may not")
    func faults() async throws {
        try await withClient(nodes: 5) { fleet, redlock in
            await fleet.kill(node: 1)
            await fleet.pause(node: 2)
            await fleet.delay(node: 3, by: .milliseconds(20))
            try await redlock.withLock("job", ttl: .seconds(10)) { #expect($0.isValid) }
            await fleet.kill(node: 4)
            let outage = await #expect(throws: RedlockError.self) {
                try await redlock.tryAcquire("job", ttl: .seconds(1), options: .manual)
            }
            #expect(outage?.code == .unreachable)
            await fleet.resume(node: 2)
            try await redlock.withLock("job", ttl: .seconds(10), waiting: .seconds(30)) { #expect($0.isValid) }
            // A restarted node may have forgotten locks, so its vote does not count yet.
            try await fleet.restart(node: 4)
            await fleet.wipe(node: 5)
            try await redlock.withLock("job", ttl: .seconds(10), waiting: .seconds(30)) { #expect($0.isValid) }
            await fleet.kill(node: 5)
            let error = await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("job", ttl: .seconds(1), options: .manual) }
            #expect(error?.code == .unreachable, "nodes 1 and 2 and the restarted one are no quorum")
        }
    }
}
