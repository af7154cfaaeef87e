import Logging
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A tie that is not broken in time is an error that says so, and a holder is never taken for one.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct UnresolvedTieTests {
    /// Leaves the keys of two rivals on the last two of three nodes for `ttl`, so that nobody can get a quorum.
    private static func split(_ resource: String, in fleet: TestFleet, ttl: Duration = .seconds(30)) async throws -> [Lease] {
        var leases: [Lease] = []
        for node in 1...2 {
            let rival = try await fleet.connectedClient { $0.nodes = [$0.nodes[node]] }
            leases.append(try await rival.acquire(resource, ttl: ttl, options: .manual))
        }
        return leases
    }

    private static func expectTie(about name: String, _ call: () async throws -> Lease?) async {
        let error = await #expect(throws: RedlockError.self) { _ = try await call() }
        #expect(error?.code == .unreachable)
        #expect(error?.message.hasPrefix("the votes for \"\(name)\" stayed tied") == true)
    }

    @Test func `every kind of call for a lock reports the tie`() async throws {
        try await inEachOrder { fleet in
            let rivals = try await Self.split("r", in: fleet)
            let redlock = try await fleet.connectedClient()
            let start = fleet.elapsed
            await Self.expectTie(about: "r") { try await redlock.tryAcquire("r") }
            #expect(fleet.elapsed - start <= .seconds(1))
            await Self.expectTie(about: "r") { try await redlock.acquire("r", waiting: .seconds(1)) }
            await Self.expectTie(about: "r") { try await redlock.tryAcquire(["a", "r"]) }
            await fleet.settle()
            #expect(await fleet.nodes(holding: "a") == 0)
            #expect(await fleet.nodes(holding: "r") == rivals.count)
        }
    }

    @Test func `a call for a permit takes another one, and reports the tie if there is none`() async throws {
        try await inEachOrder { fleet in
            let rivals = try await Self.split("s#0", in: fleet)
            // A key on one node makes the free permit as doubtful to a survey as the tied one.
            let stranger = try await fleet.connectedClient { $0.nodes = [$0.nodes[0]] }
            let stray = try await stranger.acquire("s#1")
            await fleet.delay(node: 3, by: .milliseconds(1))
            let semaphore = try await fleet.connectedClient().semaphore("s", permits: 2)
            let permit = try #require(try await semaphore.tryAcquire())
            #expect(permit.slot == 1)
            await Self.expectTie(about: "s") { try await semaphore.tryAcquire()?.lease }
            for lease in rivals + [stray, permit.lease] { await lease.release() }
        }
    }

    @Test func `a tied call for several locks turns a rival away, and its retry gets them`() async throws {
        try await inEachOrder { fleet in
            let splitters = try await Self.split("r", in: fleet)
            let redlock = try await fleet.connectedClient()
            let rival = try await fleet.connectedClient()
            let call = TimedCall(in: fleet) { try await redlock.tryAcquire(["a", "r"]) }
            await fleet.advance(by: .milliseconds(300))
            #expect(try await rival.tryAcquire("a") == nil)
            try await fleet.advance(until: "the call has ended") { call.outcome != .pending }
            #expect(call.outcome == .failed(.unreachable))

            for lease in splitters { await lease.release() }
            let lease = try #require(try await redlock.tryAcquire(["a", "r"]))
            await lease.release()
        }
    }

    @Test func `a tie does not end a call for several locks that has time to wait`() async throws {
        try await inEachOrder { fleet in
            let rivals = try await Self.split("r", in: fleet, ttl: .seconds(3))
            let redlock = try await fleet.connectedClient { $0.waitingForNodes = .zero }
            let lease = try await redlock.acquire(["a", "r"], waiting: .seconds(10))
            #expect(lease.isValid && rivals.contains { !$0.isValid })
            await lease.release()
        }
    }

    @Test func `a call whose rival always has the other lock reports a tie`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient()
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(100)) }
            await fleet.take("b", for: .milliseconds(250))
            let call = TimedCall(in: fleet) { try await redlock.tryAcquire(["a", "b"]) }
            await fleet.advance(by: .milliseconds(350))
            try await fleet.advance(until: "the call has ended") {
                for (pivot, other) in [("a", "b"), ("b", "a")] where await fleet.nodes(holding: pivot) > 0 {
                    await fleet.take(other, for: .milliseconds(250))
                    await fleet.advance(by: .milliseconds(350))
                }
                return call.outcome != .pending
            }
            #expect(call.outcome == .failed(.unreachable))
        }
    }

    /// The rival does what a second call for the same locks does: it has `b`, and after its first retry `a`.
    @Test(arguments: [(220, .granted), (450, .failed(.unreachable))] as [(Int, TimedCall.Outcome)], [true, false])
    func `a distant call that has swapped locks with its rival retries again, unless that could exceed its limit`(
        distance: (roundTripMs: Int, outcome: TimedCall.Outcome), waits: Bool
    ) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient()
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(distance.roundTripMs)) }
            await fleet.take("b")
            let call = TimedCall(in: fleet) {
                waits ? try await redlock.acquire(["a", "b"], waiting: .zero) : try await redlock.tryAcquire(["a", "b"])
            }
            try await fleet.advance(until: "the call has a") { await fleet.nodes(holding: "a") == 3 }
            try await fleet.advance(until: "the call has rolled a back") { await fleet.nodes(holding: "a") == 0 }
            await fleet.free("b")
            try await fleet.advance(until: "the call has b") { await fleet.nodes(holding: "b") == 3 }
            await fleet.take("a")
            try await fleet.advance(until: "the call has rolled b back") { await fleet.nodes(holding: "b") == 0 }
            await fleet.free("a")
            try await fleet.advance(until: "the call has ended") { call.outcome != .pending }
            #expect(call.outcome == distance.outcome)
        }
    }

    @Test(arguments: [0, 150], [true, false])
    func `a holder with a minority of the living nodes is no tie`(roundTripMs: Int, isFrozen: Bool) async throws {
        try await inEachOrder { fleet in
            let holder = try await fleet.connectedClient { $0.nodes = Array($0.nodes[0...1]) }
            let redlock = try await fleet.connectedClient()
            let lease = try await holder.acquire("r", ttl: .seconds(30), options: .manual)
            for node in 2...3 { await fleet.delay(node: node, by: .milliseconds(roundTripMs)) }
            if isFrozen { await fleet.pause(node: 1) } else { await fleet.kill(node: 1) }
            #expect(try await redlock.tryAcquire("r") == nil)
            let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("r", waiting: .seconds(1)) }
            #expect(error?.code == .contended)
            #expect(lease.isValid)
        }
    }

    @Test func `a job that stays tied is not said to have a holder`() async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            let rivals = try await Self.split("report", in: fleet, ttl: .seconds(60))
            let log = RecordedLog(from: .warning)
            let redlock = try Redlock(configuration: RedlockConfiguration(nodes: fleet.urls), logger: log.logger)
            let job = Task { try await redlock.every(.seconds(5), "report") { _ in } }
            defer { job.cancel() }
            await fleet.advance(by: .seconds(30))
            #expect(log.count("stayed tied") > 0)
            #expect(log.count("no other lock may have the name") == 0)
            #expect(rivals.allSatisfy { $0.isValid })
        }
    }

    @Test func `a job runs soon after a tie is over`() async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            let rivals = try await Self.split("report", in: fleet, ttl: .seconds(3))
            let redlock = try await fleet.connectedClient()
            let runs = Shared(0)
            let job = Task { try await redlock.every(.seconds(86_400), "report") { _ in runs.withLock { $0 += 1 } } }
            defer { job.cancel() }
            await fleet.advance(by: .seconds(15))
            #expect(runs.withLock { $0 } == 1)
            #expect(rivals.allSatisfy { !$0.isValid })
        }
    }
}
