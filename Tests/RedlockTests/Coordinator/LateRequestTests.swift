import Redlock
import RedlockCore
import RedlockNodeModel
import RedlockTesting
import TestSupport
import Testing

/// A request whose connection was lost, and that reaches the node after its rollback.
@Suite(.takesTurns, .timeLimit(.minutes(2)), .namesSeed) struct LateRequestTests {
    @Test func `a call doesn't take its own late request for a holder`() async throws {
        try await withVirtualClient(nodes: 1, seeds: 0..<2) { fleet, redlock in
            await fleet.advance(by: .seconds(1))
            await fleet.delay(node: 1, by: .milliseconds(50))
            let call = Task { try await redlock.tryAcquire("a", options: LeaseOptions(extendsItself: true, waitingForNodes: .seconds(10))) }
            try await fleet.advance(until: "the key is stored") { fleet.nodesRightNow(holding: "a") == 1 }

            // Another value stands in for the key until the rollback has missed it, so that no retry is granted in between.
            let key = NodeKey.lock(LockKey("a"))
            let late = Shared<NodeValue?>(nil)
            await fleet.alter(node: 1) { server, now in
                late.withLock { $0 = server.node.entry(key, at: now)?.value }
                _ = server.node.apply(.set(key, .text("another value"), ttl: 30_000), at: now)
            }
            let commandsBefore = await fleet.commands()
            await fleet.breakConnections()
            try await fleet.advance(until: "the handshake") { await fleet.commands() > commandsBefore }
            await fleet.advance(by: .milliseconds(70))
            let value = try #require(late.withLock { $0 })
            await fleet.alter(node: 1) { server, now in _ = server.node.apply(.set(key, value, ttl: 30_000), at: now) }

            let lease = try await call.value
            #expect(lease != nil)
            await lease?.release()
        }
    }
}
