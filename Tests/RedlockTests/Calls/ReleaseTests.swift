import Redlock
import RedlockTesting
import TestSupport
import Testing

/// `withLock` that returns before the nodes have confirmed the release.
@Suite("Releases that nobody waits for", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct ReleaseTests {
    @Test("The call ends although no node has answered the release, and the client sees its own order")
    func ownOrder() async throws {
        try await withVirtualClient({ $0.waitsForRelease = false }) { fleet, redlock in
            try await redlock.withLock("a", ttl: .seconds(60)) { _ in
                for node in 1...3 { await fleet.pause(node: node) }
            }
            #expect(fleet.elapsed == .zero)
            #expect(await fleet.nodes(holding: "a") == 3)
            let next = Task { try await redlock.withLock("a", waiting: .zero) { $0.isValid } }
            for node in 1...3 { await fleet.resume(node: node) }
            #expect(try await next.value)
        }
    }

    @Test("A shutdown waits until the nodes have deleted the lock")
    func shutdown() async throws {
        try await withVirtualClient({ $0.waitsForRelease = false }) { fleet, redlock in
            try await redlock.withLock("warm") { _ in }
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(100)) }
            try await redlock.withLock(["a", "b"]) { _ in }
            try await redlock.semaphore("reports", permits: 2).withPermit { _ in }
            let releasedAt = fleet.elapsed
            await redlock.shutdown()
            #expect(fleet.elapsed - releasedAt >= .milliseconds(100))
            for name in ["a", "b", "reports#0", "reports#1"] { #expect(fleet.nodesRightNow(holding: name) == 0) }
        }
    }
}
