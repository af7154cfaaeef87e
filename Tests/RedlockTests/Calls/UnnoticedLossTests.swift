import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A key that vanishes between two extensions, so that only the replies to its release show the loss.
@Suite(.takesTurns, .timeLimit(.minutes(2)), .namesSeed) struct UnnoticedLossTests {
    /// Runs `body` with a client, and expects so many warnings about a lock that was gone.
    private func expectWarnings(
        _ expected: Int, nodes: Int = 3, _ body: @escaping @Sendable (TestFleet, Redlock) async throws -> Void
    ) async throws {
        try await inEachOrder(nodes: nodes, seeds: 0..<2) { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            await fleet.advance(by: .milliseconds(100))
            try await body(fleet, redlock)
            await fleet.advance(by: .seconds(70))
            #expect(log.count("a lock was gone") == expected)
            await redlock.shutdown()
        }
    }

    @Test(arguments: [(1, 1, 1), (3, 1, 0), (3, 2, 1), (3, 3, 1)], [LockMode.exclusive, .shared])
    func `a key that a quorum lacks is logged once, and is no error`(row: (nodes: Int, wiped: Int, warnings: Int), mode: LockMode)
        async throws
    {
        try await expectWarnings(row.warnings, nodes: row.nodes) { fleet, redlock in
            try await redlock.withLock("a", mode) {
                await fleet.settle()
                for node in 1...row.wiped { await fleet.wipe(node: node) }
            }
        }
    }

    @Test func `several locks of one holder give one warning`() async throws {
        try await expectWarnings(1, nodes: 1) { fleet, redlock in
            try await redlock.withLock(["a", "b"]) { await fleet.wipe(node: 1) }
        }
    }

    @Test func `a release that was resent finds no key, and gives no warning`() async throws {
        try await expectWarnings(0, nodes: 1) { fleet, redlock in
            let lease = try await redlock.acquire("a")
            await fleet.delay(node: 1, by: .milliseconds(100))
            async let release: Void = lease.release()
            try await fleet.advance(until: "the key is deleted") { fleet.nodesRightNow(holding: "a") == 0 }
            await fleet.breakConnections()
            await release
        }
    }

    @Test func `a key that a restart has taken is protected by the quarantine, and gives no warning`() async throws {
        try await expectWarnings(0, nodes: 1) { fleet, redlock in
            let lease = try await redlock.acquire("a")
            try await fleet.restartNow(node: 1)
            await fleet.advance(by: .seconds(2))
            await fleet.wipe(node: 1)
            await lease.release()
        }
    }

    @Test func `a key that expires while its release is under way gives no warning`() async throws {
        try await expectWarnings(0, nodes: 1) { fleet, redlock in
            let lease = try await redlock.acquire("a", ttl: .seconds(1))
            await fleet.pause(node: 1)
            await lease.release()
            await fleet.advance(by: .seconds(1))
            await fleet.resume(node: 1)
        }
    }
}
