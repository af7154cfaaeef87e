import Redlock
import RedlockTesting
import TestSupport
import Testing

/// What waiting calls do while nodes, or other waiters, stand still.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct SlowNodeTests {
    @Test func `a waiter sends stalled nodes less than healthy ones, and reports no outage`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient()
            await fleet.take("r")
            let call = TimedCall(in: fleet) { try await redlock.acquire("r", ttl: .seconds(10), waiting: .seconds(60)) }
            await fleet.advance(by: .seconds(6))
            let start = await fleet.commands()
            await fleet.advance(by: .seconds(2))
            let beforeStall = await fleet.commands()
            for node in 1...3 { await fleet.pause(node: node) }
            await fleet.advance(by: .milliseconds(1_500))
            #expect(redlock.outage == nil)
            for node in 1...3 { await fleet.resume(node: node) }
            await fleet.advance(by: .milliseconds(500))
            #expect(await fleet.commands() - beforeStall < beforeStall - start)
            await fleet.free("r")
            await fleet.advance(by: .seconds(1))
            #expect(call.outcome == .granted)
        }
    }

    @Test func `a waiter gets a free lock although each reply takes longer than its renewals`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient()
            await fleet.take("r")
            let call = TimedCall(in: fleet) { try await redlock.acquire("r", ttl: .seconds(10), waiting: .seconds(60)) }
            await fleet.advance(by: .seconds(1))
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(700)) }
            await fleet.free("r")
            await fleet.advance(by: .seconds(3))
            #expect(call.outcome == .granted)
        }
    }

    @Test func `a frozen waiter that is handed the lock delays the next for its ttl, and no longer`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let frozen = try await fleet.connectedClient()
            let other = try await fleet.connectedClient()
            let lease = try await other.acquire("r")
            _ = TimedCall(in: fleet) { try await frozen.acquire("r", ttl: .seconds(5), waiting: .seconds(60)) }
            await fleet.advance(by: .seconds(1))
            await fleet.pause(frozen)
            await lease.release()
            let next = TimedCall(in: fleet) { try await other.acquire("r") }
            await fleet.advance(by: .seconds(7))
            #expect(next.outcome == .granted && next.duration >= .seconds(5))
            await fleet.resume(frozen)
        }
    }
}
