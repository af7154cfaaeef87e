import Redlock
import RedlockTesting
import TestSupport
import Testing

/// The time limits of a call for several locks apply to the call and not to each lock, and tied calls have one winner.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct SeveralLocksAnswerTests {
    @Test(arguments: [true, false])
    func `an outage is waited for once`(waits: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient { $0.waitingForNodes = .seconds(3) }
            for node in 1...2 { await fleet.kill(node: node) }
            await fleet.advance(by: .seconds(5))
            let call = TimedCall(in: fleet) { waits ? try await redlock.acquire(["a", "b"]) : try await redlock.tryAcquire(["a", "b"]) }
            await fleet.advance(by: .seconds(10))
            #expect(call.outcome == .failed(.unreachable))
            #expect(call.duration >= .milliseconds(2_990) && call.duration <= .milliseconds(3_500))
        }
    }

    @Test func `an outage does not count as waiting for a holder`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient {
                $0.waitingForNodes = .seconds(30)
                $0.quarantinesRestartedNodes = false
            }
            await fleet.take("a")
            let call = TimedCall(in: fleet) { try await redlock.acquire(["a", "b"], waiting: .seconds(8)) }
            await fleet.advance(by: .seconds(1))
            for node in 1...2 { await fleet.kill(node: node) }
            await fleet.advance(by: .seconds(10))
            for node in 1...2 { try await fleet.restart(node: node) }
            await fleet.take("b")
            await fleet.advance(by: .seconds(3))
            #expect(call.outcome == .pending)
            await fleet.free("b")
            await fleet.advance(by: .seconds(2))
            #expect(call.outcome == .granted)
        }
    }

    /// The shorter outages end while the first lock is still valid, some of them after it was told to stop.
    @Test(arguments: Array(stride(from: 800, through: 2_000, by: 100)) + [6_000])
    func `a lock that runs out while the call outlasts an outage is taken again`(outageMs: Int) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient {
                $0.waitingForNodes = .seconds(30)
                $0.fencing = false
            }
            await fleet.take("b")
            let call = TimedCall(in: fleet) { try await redlock.acquire(["a", "b"], ttl: .seconds(2), waiting: .seconds(20)) }
            await fleet.advance(by: .seconds(1))
            #expect(await fleet.nodes(holding: "a") == 3)
            for node in 1...2 { await fleet.pause(node: node) }
            await fleet.advance(by: .milliseconds(outageMs))
            for node in 1...2 { await fleet.resume(node: node) }
            await fleet.free("b")
            await fleet.advance(by: .seconds(10))
            #expect(call.outcome == .granted)
            #expect(await fleet.nodes(holding: "a") == 3, "it is still extended")
        }
    }

    @Test func `a call whose lost lock has another holder does not keep a later one while it waits`() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            await fleet.take("b")
            let first = TimedCall(in: fleet) { try await one.acquire(["a", "b"], ttl: .seconds(3)) }
            await fleet.advance(by: .milliseconds(100))
            await fleet.free("a")
            let second = TimedCall(in: fleet) { try await other.acquire(["a", "b"]) }
            await fleet.advance(by: .seconds(2))
            await fleet.free("b")
            #expect(first.outcome == .pending && second.outcome == .granted)
            await second.lease?.release()
            await fleet.settle()
            #expect(first.outcome == .granted)
            await first.lease?.release()
        }
    }

    @Test func `a lock that ends before a call without time has all of them is not reported as lost`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient()
            // The next fencing token of `b` is then larger than that of `a`, so the call needs a second round.
            try await redlock.withLock("b") {}
            await fleet.delay(node: 1, by: .milliseconds(10))
            let call = TimedCall(in: fleet) { try await redlock.tryAcquire(["a", "b"], ttl: .seconds(1)) }
            await fleet.advance(by: .milliseconds(15))
            await fleet.pause(redlock)
            await fleet.advance(by: .seconds(2))
            await fleet.resume(redlock)
            await fleet.advance(by: .seconds(1))
            #expect(call.outcome == .failed(.expired) && redlock.statistics.lost == 0)
        }
    }

    /// Two outages of 2 s are longer than the limit of 3 s only when added up. A single lock is the reference.
    @Test(arguments: [["a"], ["a", "b"]], [true, false])
    func `each outage gets the whole limit`(names: [String], secondOutageEnds: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient {
                $0.waitingForNodes = .seconds(3)
                $0.quarantinesRestartedNodes = false
                $0.connection.reconnect = .init(base: .milliseconds(20), cap: .milliseconds(50))
            }
            await fleet.take("a")
            for node in 1...2 { await fleet.kill(node: node) }
            let call = TimedCall(in: fleet) {
                names.count == 1
                    ? try await redlock.acquire(names[0], waiting: .seconds(20)) : try await redlock.acquire(names, waiting: .seconds(20))
            }
            await fleet.advance(by: .seconds(2))
            for node in 1...2 { try await fleet.restart(node: node) }
            await fleet.take("a")
            await fleet.advance(by: .seconds(3))

            // The second outage begins 5 s after the call.
            for node in 1...2 { await fleet.kill(node: node) }
            await fleet.advance(by: .seconds(2))
            #expect(call.outcome == .pending)
            if secondOutageEnds {
                for node in 1...2 { try await fleet.restart(node: node) }
                await fleet.free("a")
                await fleet.advance(by: .seconds(3))
                #expect(call.outcome == .granted)
            } else {
                await fleet.advance(by: .seconds(10))
                #expect(call.outcome == .failed(.unreachable))
                #expect(call.duration >= .seconds(8) && call.duration <= .seconds(9))
            }
        }
    }

    @Test func `locks that are left when the wait ends are requested at once`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient()
            let names = (10..<60).map { "r\($0)" }
            await fleet.take("r59")
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(100)) }
            let call = TimedCall(in: fleet) { try await redlock.acquire(names, waiting: .seconds(1)) }
            await fleet.advance(by: .seconds(10))
            #expect(call.outcome == .failed(.contended))
            #expect(call.duration >= .seconds(1) && call.duration <= .seconds(2))
        }
    }

    /// The key on `b` comes and goes like that of a rival call, which gets this lock and rolls it back.
    @Test func `a call that has held some of its locks retries`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient()
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(10)) }
            await fleet.take("b", for: .milliseconds(25))
            let call = TimedCall(in: fleet) { try await redlock.tryAcquire(["b", "a"]) }
            await fleet.advance(by: .seconds(1))
            #expect(call.lease?.resources == ["a", "b"])
        }
    }

    @Test(arguments: [2, 3, 5])
    func `of calls that each got some of their locks, one gets all`(count: Int) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            var clients: [Redlock] = []
            for _ in 0..<count { clients.append(try await fleet.connectedClient()) }
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(10)) }
            // While `a` is briefly taken, the first call gets only `b`. The later ones get at most `a`, until the first
            // releases `b`.
            await fleet.take("a", for: .milliseconds(2))
            let first = TimedCall(in: fleet) { [clients] in try await clients[0].tryAcquire(["a", "b"]) }
            await fleet.advance(by: .milliseconds(5))
            let calls = [first] + clients.dropFirst().map { client in TimedCall(in: fleet) { try await client.tryAcquire(["a", "b"]) } }
            await fleet.advance(by: .seconds(2))
            #expect(calls.count(.granted) == 1)
            #expect(calls.count(.refused) == count - 1)
        }
    }

    @Test func `a lock that has a holder refuses the call without backoff, and nothing stays locked`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient()
            await fleet.take("b")
            let call = TimedCall(in: fleet) { try await redlock.tryAcquire(["a", "b"]) }
            await fleet.advance(by: .zero)
            #expect(call.outcome == .refused)
            #expect(redlock.statistics.granted == 1)
            #expect(await fleet.nodes(holding: "a") == 0)
        }
    }
}
