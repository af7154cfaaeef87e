import Redlock
import RedlockTesting
import TestSupport
import Testing

/// How a client learns, between two heartbeats and without a grant, that its nodes accept writes again.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct RecoveryProbeTests {
    @Test(arguments: [1, 3])
    func `a wait for a taken lock just after an outage ends as contended`(nodes: Int) async throws {
        try await withVirtualClient(nodes: nodes) { fleet, redlock in
            try await redlock.withLock("warm") {}
            await fleet.take("taken")
            await fleet.complain("CLUSTERDOWN The cluster is down")
            await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("free") }
            await fleet.advance(by: .milliseconds(10))
            try #require(redlock.outage != nil)
            await fleet.complain(nil)

            let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("taken", waiting: .milliseconds(300)) }
            #expect(error?.code == .contended)
            #expect(redlock.outage == nil)
        }
    }

    @Test func `an answer that took no write does not end the outage`() async throws {
        try await withVirtualClient { fleet, redlock in
            try await redlock.withLock("warm") {}
            await fleet.take("taken")
            await fleet.refuseWrites(with: "NOREPLICAS")
            await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("free") }
            _ = try? await redlock.tryAcquire("taken", .shared)
            await fleet.advance(by: .milliseconds(10))
            #expect(redlock.outage != nil)
        }
    }
}
