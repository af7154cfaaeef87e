import RedlockCore
import TestSupport
import Testing

/// Ties between three regions that are 150 ms apart, with the default attempt timeout. The client is beside node 0.
@Suite(.takesTurns) struct DistantTieTests {
    private static let retry = NodeRequest.acquire(token: .b, ttl: .seconds(10), fencing: false)

    private func started(arbiter: Int, down: NodeSet = .empty) -> Bench {
        var parameters = LeaseParameters.usual(timeout: .milliseconds(500), giveUpAt: .ms(500))
        parameters.waits = false
        var bench = Bench(parameters)
        bench.availability = .without(down)
        bench.availability.arbiter = NodeID(arbiter)
        bench.start()
        return bench
    }

    /// Only the client's own node has granted the lock, and the probe has just been sent.
    private func split(arbiter: Int, down: NodeSet = .empty) -> Bench {
        var bench = started(arbiter: arbiter, down: down)
        bench.vote(0, at: .ms(0))
        let others = [1, 2].filter { !down.contains(NodeID($0)) }
        #expect(bench.votes(others, .refused, at: .ms(150)).requests == [.probeHolder])
        return bench
    }

    /// Answers each read until the call ends: node 0 has no key, and node 1 has `value`. Returns the requests and the end.
    private func watch(_ bench: inout Bench, value: (Instant) -> UInt64) -> (requests: Set<NodeRequest>, end: Instant) {
        var now = Instant.ms(150)
        var requests: Set<NodeRequest> = []
        while let timeout = bench.machine.wakeAt, now < .ms(5_000) {
            if bench.machine.status.openRound != nil, now + .milliseconds(150) < timeout {
                now = now + .milliseconds(150)
                bench.vote(0, .found(0), at: now)
                bench.vote(1, .found(value(now)), at: now)
            } else {
                now = timeout
                requests.formUnion(bench.wakeOnTime().requests)
            }
        }
        return (requests, now)
    }

    @Test func `the client with the arbiter's vote retries at once`() {
        var bench = split(arbiter: 0)
        bench.votes([0, 1], .found(0), at: .ms(300))
        #expect(bench.wake(at: .ms(301)).requests == [Self.retry])
        #expect(bench.votes([0, 1], at: .ms(451)) == [.granted])
    }

    @Test func `the arbiter's vote counts even if it comes after the attempt has failed`() {
        var bench = started(arbiter: 2)
        let attempt = bench.round
        bench.votes([0, 1], .refused, at: .ms(150))
        bench.vote(2, in: attempt, at: .ms(160))
        bench.votes([0, 1], .found(0), at: .ms(300))
        #expect(bench.wake(at: .ms(301)).requests == [Self.retry])
    }

    @Test func `the arbiter's vote counts even if the end of the wait has cut its attempt short`() {
        var bench = Bench(.usual(timeout: .milliseconds(500), giveUpAt: .ms(200)))
        bench.availability.arbiter = NodeID(2)
        bench.start()
        bench.votes([1, 2], .refused, at: .ms(90))
        bench.wakeOnTime(.c)
        let attempt = bench.round
        #expect(bench.wakeOnTime().requests == [.probeHolder])
        bench.vote(2, in: attempt, at: .ms(301))
        bench.votes([0, 1], .found(0), at: .ms(350))
        #expect(bench.wake(at: .ms(352)).requests == [Self.retry])
    }

    @Test func `a wait that is shorter than another round trip stores no further key`() {
        var bench = Bench(.usual(timeout: .milliseconds(500), giveUpAt: .ms(200), queues: true))
        bench.availability.arbiter = NodeID(2)
        bench.start()
        bench.votes([1, 2], .refused, at: .ms(150))
        #expect(bench.machine.state == .backingOff(until: .ms(200)))
        #expect(bench.wakeOnTime().requests == [.probeHolder])
    }

    @Test func `another client gives way for a round trip, and then finds the winner`() {
        var bench = split(arbiter: 1)
        bench.votes([0, 1], .found(0), at: .ms(300))
        #expect(bench.machine.wakeAt == .ms(450))
        #expect(bench.wakeOnTime().requests == [.probeHolder])
        #expect(bench.votes([0, 1], .found(7), at: .ms(600)) == [.failed(.contended)])
    }

    @Test func `a client near a quorum gives way three times`() throws {
        var bench = split(arbiter: 2)
        var now = Instant.ms(150)
        var requests: [NodeRequest] = []
        for _ in 0..<4 {
            bench.votes([0, 1], .found(0), at: now + .milliseconds(30))
            now = try #require(bench.machine.wakeAt)
            requests += bench.wakeOnTime().requests
        }
        #expect(requests == [.probeHolder, .probeHolder, .probeHolder, Self.retry])
    }

    @Test func `a lost attempt keeps the arbiter until a quorum has answered`() {
        var bench = Bench(.usual(nodes: 5, giveUpAt: .ms(10)))
        bench.availability = .without(nodes(3, 4))
        bench.availability.arbiter = NodeID(0)
        bench.start()
        bench.vote(0, at: .ms(0))
        #expect(bench.vote(1, .refused, at: .ms(30)).isEmpty)
        #expect(bench.vote(2, .refused, at: .ms(150)).releases == [.a: nodes(0)])
    }

    @Test func `a client that has given way in vain retries after a backoff that fits the distance`() throws {
        var bench = split(arbiter: 1)
        bench.votes([0, 1], .found(0), at: .ms(300))
        bench.wakeOnTime()
        bench.votes([0, 1], .found(0), at: .ms(600))
        let retryAt = try #require(bench.machine.wakeAt)
        #expect(retryAt > .ms(602) && retryAt <= .ms(750))
        #expect(bench.wakeOnTime().requests == [Self.retry])
        #expect(try #require(bench.machine.wakeAt) > retryAt + .milliseconds(150))
    }

    @Test(arguments: [(60, 1_000), (150, 2_000), (400, 2_000)] as [(Int64, Int64)])
    func `only distance prolongs a tie, and to four attempt timeouts at most`(distance: Int64, limit: Int64) {
        var bench = started(arbiter: 1, down: nodes(2))
        bench.availability.distance = .milliseconds(distance)
        bench.vote(0, at: .ms(0))
        bench.vote(1, .refused, at: .ms(150))
        let end = watch(&bench) { UInt64($0.nanoseconds) }.end
        #expect(bench.machine.state == .ended(.notObtained(.tied)))
        #expect(end > .ms(limit - 100) && end <= .ms(limit))
    }

    @Test func `a holder with one of the two living nodes is no tie, and is left alone`() {
        var bench = split(arbiter: 0, down: nodes(2))
        let (requests, end) = watch(&bench) { _ in 7 }
        #expect(bench.machine.state == .ended(.notObtained(.contended)))
        #expect(requests == [.probeHolder])
        #expect(end <= .ms(1_000))
    }

    @Test func `keys that come and go are no holder`() {
        var bench = split(arbiter: 0, down: nodes(2))
        let (_, end) = watch(&bench) { UInt64($0.nanoseconds) }
        #expect(bench.machine.state == .ended(.notObtained(.tied)))
        #expect(end <= .ms(1_000))
    }

    @Test func `a probe is no larger than the state of a held lease, which decides the memory of every lease`() {
        #expect(MemoryLayout<HolderProbe>.size <= MemoryLayout<LeaseMachine.Holding>.size)
    }
}
