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
            let call = TimedCall(in: fleet) { try await redlock.acquire("r", ttl: .seconds(10), waiting: .seconds(60), options: .manual) }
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
            let call = TimedCall(in: fleet) { try await redlock.acquire("r", ttl: .seconds(10), waiting: .seconds(60), options: .manual) }
            await fleet.advance(by: .seconds(1))
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(700)) }
            await fleet.free("r")
            await fleet.advance(by: .seconds(3))
            #expect(call.outcome == .granted)
        }
    }

    /// With these delays, each lookup succeeds, but only after the last one has expired. A grant that arrives in between is void (F1),
    /// although its connection lives.
    @Test(arguments: [250, 350, 450])
    func `a waiter goes on after a late lookup has voided its grant`(delayInMilliseconds: Int) async throws {
        try await TestFleet.inVirtualTime(nodes: 1) { fleet in
            let redlock = try await fleet.connectedClient { configuration in
                configuration.failover = .zero
                configuration.maxTTL = .seconds(4)
            }
            await fleet.take("r")
            let call = TimedCall(in: fleet) { try await redlock.acquire("r", ttl: .seconds(4), waiting: .seconds(60), options: .manual) }
            await fleet.advance(by: .seconds(1))
            await fleet.delay(node: 1, by: .milliseconds(delayInMilliseconds))
            await fleet.advance(by: .milliseconds(1_600))
            await fleet.free("r")
            await fleet.advance(by: .seconds(2))
            await fleet.delay(node: 1, by: .zero)
            await fleet.advance(by: .seconds(3))
            #expect(call.outcome == .granted)
        }
    }
}
