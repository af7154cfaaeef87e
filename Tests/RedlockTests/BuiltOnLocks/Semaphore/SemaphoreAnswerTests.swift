import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A semaphore refuses only if all permits are taken, reports an outage only if there is one, and keeps its time limits.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct SemaphoreAnswerTests {
    enum ThirdNode: CaseIterable {
        case healthy, dead, silent

        func apply(to fleet: TestFleet) async {
            if self == .dead { await fleet.kill(node: 3) }
            if self == .silent { await fleet.pause(node: 3) }
        }
    }

    private static func takeAll(_ permits: Int, in fleet: TestFleet) async {
        for slot in 0..<permits { await fleet.take("pool#\(slot)", for: .seconds(600)) }
    }

    @Test(arguments: ThirdNode.allCases, [true, false])
    func `as many concurrent calls get a permit as there are permits`(third: ThirdNode, usesTry: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 8)
            await third.apply(to: fleet)
            let calls = (0..<12).map { _ in
                TimedCall(in: fleet) { usesTry ? try await pool.tryAcquire()?.lease : try await pool.acquire(waiting: .zero).lease }
            }
            await fleet.advance(by: .milliseconds(10))
            #expect(calls.count(.granted) == 8)
            #expect(calls.count(usesTry ? .refused : .failed(.contended)) == 4)
        }
    }

    @Test func `concurrent calls of a client that is still connecting get all permits`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(200)) }
            let pool = try Redlock(nodes: fleet.urls).semaphore("pool", permits: 8)
            let calls = (0..<9).map { _ in TimedCall(in: fleet) { try await pool.tryAcquire()?.lease } }
            await fleet.advance(by: .seconds(3))
            #expect(calls.count(.granted) == 8)
            #expect(calls.count(.refused) == 1)
        }
    }

    @Test func `a semaphore that was once full is not assumed to be full still`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 8)
            await Self.takeAll(8, in: fleet)
            #expect(try await pool.tryAcquire() == nil)
            for slot in 0..<8 { await fleet.free("pool#\(slot)") }
            let calls = (0..<8).map { _ in TimedCall(in: fleet) { try await pool.tryAcquire()?.lease } }
            await fleet.advance(by: .milliseconds(10))
            #expect(calls.count(.granted) == 8)
        }
    }

    @Test(arguments: [1, 8])
    func `a call that waits gets the first free permit, and calls that only try get the others`(freed: Int) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 8)
            await Self.takeAll(8, in: fleet)
            let waiter = TimedCall(in: fleet) { try await pool.acquire(waiting: .seconds(60)).lease }
            await fleet.advance(by: .seconds(5))
            for slot in 0..<freed { await fleet.free("pool#\(slot)") }
            let calls = (0..<8).map { _ in TimedCall(in: fleet) { try await pool.tryAcquire()?.lease } }
            await fleet.advance(by: .milliseconds(100))
            #expect(waiter.outcome == .granted)
            #expect(calls.count(.granted) == freed - 1)
            #expect(calls.count(.refused) == 9 - freed)
        }
    }

    @Test func `clients that race for the permits leave none unused`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            var pools: [RedlockSemaphore] = []
            for _ in 0..<24 { pools.append(try await fleet.connectedClient().semaphore("pool", permits: 20)) }
            let calls = pools.map { pool in TimedCall(in: fleet) { try await pool.tryAcquire()?.lease } }
            await fleet.advance(by: .seconds(2))
            #expect(calls.count(.granted) == 20)
            #expect(calls.count(.refused) == 4)
        }
    }

    /// With node 3 dead and node 2 emptied, each key is on one of the two nodes that answer.
    @Test(arguments: [true, false])
    func `permits whose keys only a minority shows are all tried, and at once when time is short`(isOneFree: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 30)
            await Self.takeAll(30, in: fleet)
            await fleet.kill(node: 3)
            await fleet.wipe(node: 2)
            if isOneFree { await fleet.free("pool#17") }
            let call = TimedCall(in: fleet) { try await pool.tryAcquire()?.lease }
            await fleet.advance(by: .seconds(2))
            #expect(call.outcome == (isOneFree ? .granted : .refused))
        }
    }

    @Test func `keys on quarantined nodes make no permit look taken`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 2)
            for node in 1...2 {
                await fleet.kill(node: node)
                try await fleet.restart(node: node)
            }
            await fleet.advance(by: .seconds(5))
            await Self.takeAll(2, in: fleet)
            await fleet.wipe(node: 3)
            let call = TimedCall(in: fleet) { try await pool.tryAcquire()?.lease }
            await fleet.advance(by: .seconds(2))
            #expect(call.outcome == .failed(.unreachable))
        }
    }

    @Test(arguments: ThirdNode.allCases)
    func `calls that wait in vain give up at their limit`(third: ThirdNode) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 4)
            await Self.takeAll(4, in: fleet)
            await third.apply(to: fleet)
            let calls = (0..<20).map { _ in TimedCall(in: fleet) { try await pool.acquire(waiting: .seconds(5)).lease } }
            await fleet.advance(by: .seconds(10))
            #expect(calls.count(.failed(.contended)) == 20)
            #expect(calls.shortest >= .seconds(5))
            #expect(calls.longest <= .milliseconds(5_500))
        }
    }

    @Test func `calls whose wait ends during an outage report the outage`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 4)
            await Self.takeAll(4, in: fleet)
            let calls = (0..<20).map { _ in TimedCall(in: fleet) { try await pool.acquire(waiting: .seconds(10)).lease } }
            await fleet.advance(by: .seconds(1))
            for node in 1...2 { await fleet.kill(node: node) }
            await fleet.advance(by: .seconds(15))
            #expect(calls.count(.failed(.unreachable)) == 20)
            #expect(calls.shortest >= .seconds(10))
            #expect(calls.longest <= .seconds(11))
        }
    }

    @Test func `calls that only try learn of two silent nodes side by side`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 2)
            for node in 1...2 { await fleet.pause(node: node) }
            let calls = (0..<20).map { _ in TimedCall(in: fleet) { try await pool.tryAcquire()?.lease } }
            await fleet.advance(by: .seconds(2))
            #expect(calls.count(.failed(.unreachable)) == 20)
        }
    }

    @Test func `all queued calls have the same limit for an outage`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient { $0.waitingForNodes = .seconds(3) }.semaphore("pool", permits: 2)
            for node in 1...2 { await fleet.kill(node: node) }
            await fleet.advance(by: .seconds(5))
            let calls = (0..<10).map { _ in TimedCall(in: fleet) { try await pool.acquire(waiting: .seconds(60)).lease } }
            await fleet.advance(by: .seconds(10))
            #expect(calls.count(.failed(.unreachable)) == 10)
            #expect(calls.shortest >= .milliseconds(2_990))
            #expect(calls.longest <= .milliseconds(3_500))
        }
    }

    @Test func `an outage that is over does not count as waiting, and fails nobody`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient {
                $0.waitingForNodes = .seconds(30)
                $0.quarantinesRestartedNodes = false
            }
            let pool = redlock.semaphore("pool", permits: 2)
            for node in 1...2 { await fleet.kill(node: node) }
            await fleet.advance(by: .seconds(5))
            let calls = (0..<5).map { _ in TimedCall(in: fleet) { try await pool.acquire(waiting: .seconds(4)).lease } }
            await fleet.advance(by: .seconds(10))
            for node in 1...2 { try await fleet.restart(node: node) }
            await fleet.advance(by: .seconds(10))
            #expect(calls.map(\.outcome) == [.granted, .granted] + Array(repeating: .failed(.contended), count: 3))
            #expect(calls.dropFirst(2).allSatisfy { $0.duration >= .seconds(14) })
        }
    }

    @Test func `surveys do not pile up on a silent node`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 4)
            await Self.takeAll(4, in: fleet)
            await fleet.pause(node: 3)
            for _ in 0..<100 {
                #expect(try await pool.tryAcquire() == nil)
                await fleet.advance(by: .milliseconds(10))
            }
            let before = await fleet.commands()
            await fleet.resume(node: 3)
            #expect(await fleet.commands() - before < 30)
        }
    }
}
