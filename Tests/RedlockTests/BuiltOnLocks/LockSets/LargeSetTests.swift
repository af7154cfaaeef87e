import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

/// A call for many locks takes time in proportion to their number, and harms no other lease.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct LargeSetTests {
    private static let roundTrip = Duration.milliseconds(40)

    private static func names(_ count: Int) -> [String] { (0..<count).map { "items/\(1_000_000 + $0)" } }

    /// With this `requestLimit`, 600 requests at once leave no room for extensions, as 20,000 do by default.
    @Test(arguments: LongChecks.cases([true, false]))
    func `a large set leaves room for other leases from its grant to its release`(waitsForRelease: Bool) async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient {
                $0.connection.requestLimit = 64
                $0.waitsForRelease = waitsForRelease
            }
            await fleet.delay(node: 1, by: Self.roundTrip)
            let unrelated = try await redlock.acquire("unrelated")
            let extending = Task { while !Task.isCancelled { try await unrelated.extend() } }
            let names = Self.names(600)
            let startedAt = fleet.elapsed
            try await redlock.withLock(names, options: LeaseOptions(extendsItself: true, fencing: false)) { _ in }
            let unfenced = fleet.elapsed - startedAt
            try await redlock.withLock(names) { lease in
                #expect(fleet.elapsed - startedAt - unfenced <= unfenced * 1.1, "raises take as long as releases")
                #expect(lease.parts.allSatisfy { $0.fencingToken == lease.fencingToken })
                try await lease.extend()
            }
            #expect(await fleet.nodes(holding: names[599]) == 0)
            extending.cancel()
            try await extending.value
            #expect(redlock.statistics.failedExtensions == 0 && redlock.statistics.granted == 1_201)
            await unrelated.release()
        }
    }

    @Test(arguments: [true, false])
    func `the release of a large set does not wait long for nodes that are gone`(areFrozen: Bool) async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient { $0.connection.requestLimit = 64 }
            let lease = try await redlock.acquire(Self.names(300))
            if areFrozen { await fleet.pause(node: 1) } else { await fleet.kill(node: 1) }
            let startedAt = fleet.elapsed
            await lease.release()
            #expect(fleet.elapsed - startedAt <= .seconds(2))
        }
    }

    @Test func `a shutdown sends the releases that still wait`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient { $0.connection.requestLimit = 64 }
            let names = Self.names(300)
            let lease = try await redlock.acquire(names)
            await fleet.delay(node: 1, by: Self.roundTrip)
            let release = Task { await lease.release() }
            #expect(await fleet.nodes(holding: names[299]) == 1)
            await redlock.shutdown(grace: .zero)
            #expect(await fleet.nodes(holding: names[299]) == 0)
            await release.value
        }
    }

    @Test func `the release of a single lock does not wait for that of a large set`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient { $0.connection.requestLimit = 64 }
            let single = try await redlock.acquire("single")
            let set = try await redlock.acquire(Self.names(300))
            await fleet.delay(node: 1, by: Self.roundTrip)
            let release = Task { await set.release() }
            await fleet.settle()
            let startedAt = fleet.elapsed
            await single.releaseWithoutConfirmation()
            #expect(fleet.elapsed - startedAt < Self.roundTrip)
            await release.value
        }
    }

    @Test func `releases into a cooldown do not wait, because their leases could end meanwhile`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient { $0.connection.requestLimit = 64 }
            let names = Self.names(300)
            let set = try await redlock.acquire(names, options: .extending(atLeast: .seconds(600)))
            await fleet.delay(node: 1, by: Self.roundTrip)
            let release = Task { await set.release() }
            await fleet.advance(by: Self.roundTrip)
            #expect(set.isReleased)
            await release.value
            await fleet.advance(by: .seconds(60))
            #expect(await fleet.nodes(holding: names[299]) == 1)
        }
    }

    @Test func `a set with a cooldown that took long to get is extended before its grant`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient { $0.connection.requestLimit = 64 }
            await fleet.delay(node: 1, by: .milliseconds(150))
            let set = try await redlock.acquire(Self.names(300), options: .extending(atLeast: .seconds(20)))
            #expect(redlock.statistics.extended == 300)
            await set.release()
        }
    }

    @Test(arguments: [0, 75, 149])
    func `after a wait, the rest is requested together`(taken: Int) async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient()
            let names = Self.names(150)
            await fleet.take(names[taken])
            await fleet.delay(node: 1, by: Self.roundTrip)
            let call = TimedCall(in: fleet) { try await redlock.acquire(names) }
            await fleet.advance(by: .seconds(1))
            #expect(await fleet.nodes(holding: names[149]) == (taken == 149 ? 1 : 0), "it has no later lock while it waits")
            await fleet.free(names[taken])
            await fleet.advance(by: .milliseconds(500))
            let lease = try #require(call.lease)
            let startedAt = fleet.elapsed
            try await lease.extend()
            #expect(fleet.elapsed - startedAt <= .milliseconds(500))
            await lease.release()
        }
    }

    @Test func `many waits do not repeat the requests for all later locks`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient()
            let names = Self.names(500)
            for name in names.prefix(10) { await fleet.take(name) }
            let call = TimedCall(in: fleet) { try await redlock.acquire(names) }
            for name in names.prefix(10) {
                await fleet.advance(by: .milliseconds(100))
                await fleet.free(name)
            }
            #expect(call.outcome == .granted)
            #expect(redlock.statistics.granted <= 3 * 500 + 10 * 64)
            await call.lease?.release()
        }
    }

    @Test func `a large set is requested a part at a time, and no further after a refusal`() async throws {
        try await withVirtualClient(nodes: 1, seeds: 0..<1) { fleet, redlock in
            let names = Self.names(5_000)
            await fleet.take(names[0])
            let refused = try await redlock.tryAcquire(names)
            #expect(refused == nil && redlock.statistics.granted < 2_500)
            let lease = try await redlock.acquire(Array(names[1...1_100]))
            #expect(lease.resources == Array(names[1...1_100]))
            await lease.release()
        }
    }

    @Test func `a call inside a set finds each of its locks, and no other`() async throws {
        try await withVirtualClient(nodes: 1, seeds: 0..<1) { _, redlock in
            let names = ["b", "d", "f", "h", "é"]
            try await redlock.withLock(names) { outer in
                for name in names + ["a", "c", "g", "z", "ü"] {
                    let isSame = try await redlock.withLock(name, options: .reentrant) { $0 === outer }
                    #expect(isSame == names.contains(name))
                }
            }
        }
    }

    @Test func `too many names are refused before a node is asked`() async throws {
        let names = Self.names(100_001)
        try await withVirtualClient(nodes: 1, seeds: 0..<1) { _, redlock in
            let error = await #expect(throws: RedlockError.self) { try await redlock.acquire(names) }
            #expect(error?.code == .invalidConfiguration && error?.message.contains("at most 100000") == true)
            #expect(redlock.statistics.granted == 0)
        }
    }
}
