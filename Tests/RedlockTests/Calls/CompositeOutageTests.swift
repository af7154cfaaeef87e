import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

/// Outages that a call with several requests meets outside of those requests.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct CompositeOutageTests {
    @Test(arguments: [true, false])
    func `a lock that runs out while its fencing token is raised counts as an outage`(nodesReturn: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient { $0.waitingForNodes = .seconds(10) }
            await fleet.take("b")
            let call = TimedCall(in: fleet) { try await redlock.acquire(["a", "b"], ttl: .seconds(1), waiting: .seconds(20)) }
            await fleet.advance(by: .seconds(1))
            // The client reads the handover of `b` when the nodes have already gone silent.
            await fleet.pause(redlock)
            await fleet.free("b")
            await fleet.settle()
            for node in 1...2 { await fleet.pause(node: node) }
            await fleet.resume(redlock)
            await fleet.advance(by: .seconds(4))
            #expect(redlock.statistics.granted == 2, "`a` and `b`")
            #expect(call.outcome == .pending)
            for node in 1...2 where nodesReturn { await fleet.resume(node: node) }
            await fleet.advance(by: .seconds(8))
            #expect(call.outcome == (nodesReturn ? .granted : .failed(.unreachable)))
        }
    }

    @Test func `calls for a permit keep their time while another coordinator cannot connect`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient {
                $0.lanes = 2
                $0.waitingForNodes = .seconds(10)
            }
            let serving = redlock.runtime.coordinator(of: try redlock.runtime.configuration.key("s#0"))
            for other in redlock.runtime.coordinators where other !== serving { other.onLoop { $0.nodeGroup.close() } }
            try await fleet.advance(until: "the client reports an outage") { redlock.outage != nil }
            await fleet.take("s#0")
            let semaphore = redlock.semaphore("s", permits: 1)
            let calls = (0..<4).map { _ in TimedCall(in: fleet) { try await semaphore.acquire(waiting: .seconds(2)).lease } }
            await fleet.advance(by: .seconds(3))
            #expect(calls.count(.failed(.contended)) == calls.count)
        }
    }
}
