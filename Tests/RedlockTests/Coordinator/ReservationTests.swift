import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A handover is a short reservation, which costs a busy lock little of its rate.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct ReservationTests {
    private static let roundTrip = Duration.milliseconds(2)

    @Test(arguments: LockKind.allCases.filter { $0 != .job })
    func `a waiter has its full lease, and a frozen one delays the next for at most 5 s`(kind: LockKind) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let victim = try await fleet.connectedClient()
            let next = try await fleet.connectedClient()
            // A set counts as the holder of the locks before the one for which it waits.
            let held = try await fleet.connectedClient().acquire(kind.locks[0])
            let waiter = Task { try await kind.run(on: victim, ttl: .seconds(30), waiting: .seconds(60), options: .extending) { _ in } }
            await fleet.advance(by: .seconds(1))
            let call = TimedCall(in: fleet) {
                try await next.acquire(kind.locks[0], ttl: .seconds(30), waiting: .seconds(60), options: .manual)
            }
            await fleet.advance(by: .seconds(1))
            await fleet.pause(victim)
            await held.release()
            try await fleet.advance(until: "the next waiter has the lock", within: .seconds(5)) { call.outcome == .granted }
            #expect(call.lease.map { $0.remainingValidity > .seconds(27) } == true)
            waiter.cancel()
            await fleet.resume(victim)
            await fleet.advance(by: .seconds(5))
            #expect(await fleet.nodes(holding: kind.locks[0]) == 3 && call.lease?.isValid == true)
            await call.lease?.release()
        }
    }

    @Test func `after a node has moved away, a hold is brief by the new distance`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let one = try await fleet.connectedClient()
            let other = try await fleet.connectedClient()
            let newRoundTrip = Duration.milliseconds(30)
            await fleet.kill(node: 1)
            await fleet.delay(node: 1, by: newRoundTrip)
            try await fleet.restart(node: 1)
            await fleet.advance(by: .seconds(120))
            var handovers: [Duration] = []
            for _ in 1...2 {
                let held = try await other.acquire("busy")
                async let waiter = one.acquire("busy")
                try await fleet.clock.sleep(for: .milliseconds(400))
                let start = fleet.elapsed
                await held.release()
                let lease = try await waiter
                handovers.append(fleet.elapsed - start)
                try await fleet.clock.sleep(for: newRoundTrip)
                await lease.release()
            }
            #expect(handovers.last == newRoundTrip)
        }
    }

    @Test(arguments: [(lastHoldInRoundTrips: 5, roundTrips: 1), (lastHoldInRoundTrips: 20, roundTrips: 2)])
    func `only a client whose last hold was brief takes the lock directly`(lastHoldInRoundTrips: Int, roundTrips: Int) async throws {
        try await withTwoVirtualClients(seeds: 0..<1) { fleet, one, other in
            for node in 1...3 { await fleet.delay(node: node, by: Self.roundTrip) }
            func takeOver() async throws -> (lease: Lease, after: Duration) {
                let held = try await other.acquire("busy")
                async let waiter = one.acquire("busy")
                try await fleet.clock.sleep(for: .milliseconds(100))
                let start = fleet.elapsed
                await held.release()
                return (try await waiter, fleet.elapsed - start)
            }
            let first = try await takeOver()
            #expect(first.after == Self.roundTrip * 2)
            try await fleet.clock.sleep(for: Self.roundTrip * lastHoldInRoundTrips)
            await first.lease.release()
            let second = try await takeOver()
            #expect(second.after == Self.roundTrip * roundTrips)
            await second.lease.release()
        }
    }

    @Test(arguments: [1, 3])
    func `one slow reply does not make a long hold brief`(nodes: Int) async throws {
        try await inEachOrder(nodes: nodes, seeds: 0..<1) { fleet in
            for node in 1...nodes { await fleet.delay(node: node, by: Self.roundTrip) }
            let victim = try await fleet.connectedClient()
            let other = try await fleet.connectedClient()
            let first = try await other.acquire("busy")
            let longHold = Task { try await victim.withLock("busy") { try await fleet.clock.sleep(for: .seconds(3)) } }
            await fleet.advance(by: .seconds(1))
            // The nodes stall between the handover and its claim.
            Task { await first.release() }
            await fleet.advance(by: Self.roundTrip * 3 / 4)
            for node in 1...nodes { await fleet.pause(node: node) }
            await fleet.advance(by: .milliseconds(400))
            for node in 1...nodes { await fleet.resume(node: node) }
            try await longHold.value

            let second = try await other.acquire("busy")
            Task { try await victim.withLock("busy") {} }
            await fleet.advance(by: .seconds(1))
            await fleet.pause(victim)
            await second.release()
            await #expect(throws: Never.self) { try await other.withLock("busy", waiting: .seconds(5)) {} }
            await fleet.resume(victim)
        }
    }

    @Test(arguments: [false, true])
    func `on nodes without a delay, a call has no overtime`(afterStall: Bool) async throws {
        try await withTwoVirtualClients(seeds: 0..<2) { fleet, one, other in
            let held = try await other.acquire("busy")
            let call = TimedCall(in: fleet) { try await one.acquire("busy", waiting: .seconds(2)) }
            await fleet.advance(by: .milliseconds(500))
            for node in 1...3 where afterStall { await fleet.pause(node: node) }
            await fleet.advance(by: .milliseconds(1_400))
            for node in 1...3 where afterStall { await fleet.resume(node: node) }
            await fleet.advance(by: .milliseconds(105))
            #expect(call.outcome == .failed(.contended) && call.duration >= .seconds(2))
            await held.release()
        }
    }

    /// At best, a lock changes hands in one round trip on plain nodes, and in two on a node that fails over.
    @Test(
        arguments: LongChecks.cases([1, 10, 100], plain: [1, 100]), [(clients: 1, failsOver: false), (16, false), (1, true), (16, true)])
    func `a busy lock keeps 85 percent of the best rate`(holdInRoundTrips: Int, setup: (clients: Int, failsOver: Bool)) async throws {
        let nodes = setup.failsOver ? 1 : 3
        try await inEachOrder(nodes: nodes, seeds: 0..<1) { fleet in
            for node in 1...nodes { await fleet.delay(node: node, by: Self.roundTrip) }
            var clients: [Redlock] = []
            for _ in 0..<setup.clients { clients.append(try await fleet.connectedClient { $0.failover = setup.failsOver ? .zero : nil }) }
            let grants = Shared(0)
            let tasks = (0..<16).map { [clients] task in
                Task {
                    while true {
                        try await clients[task % clients.count].withLock("busy") {
                            grants.withLock { $0 += 1 }
                            try await fleet.clock.sleep(for: Self.roundTrip * holdInRoundTrips)
                        }
                    }
                }
            }
            defer { for task in tasks { task.cancel() } }
            let bestCycle = Self.roundTrip * (holdInRoundTrips + (setup.failsOver ? 2 : 1))
            await fleet.advance(by: bestCycle * 34)
            grants.withLock { $0 = 0 }
            await fleet.advance(by: bestCycle * 40)
            #expect(grants.withLock { $0 } >= 34)
        }
    }
}
