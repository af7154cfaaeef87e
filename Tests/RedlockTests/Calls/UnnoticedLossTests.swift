import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A key that vanishes between two extensions, so that only the replies to its release show the loss (C28).
@Suite(.takesTurns, .timeLimit(.minutes(2)), .namesSeed) struct UnnoticedLossTests {
    /// Runs `body` with a client, and expects that so many locks are logged and counted as gone.
    private func expectLosses(
        _ expected: Int, nodes: Int = 3, failsOver: Bool = false, _ body: @escaping @Sendable (TestFleet, Redlock) async throws -> Void
    ) async throws {
        try await inEachOrder(nodes: nodes, seeds: 0..<2) { fleet in
            let log = RecordedLog()
            var configuration = fleet.configuration
            if failsOver { configuration.failover = .seconds(5) }
            let redlock = try Redlock(configuration: configuration, logger: log.logger)
            await fleet.advance(by: .seconds(failsOver ? 20 : 0.1))
            try await body(fleet, redlock)
            await fleet.advance(by: .seconds(70))
            #expect(log.count("a lock was gone") == expected)
            #expect(redlock.statistics.lost == expected)
            await redlock.shutdown()
        }
    }

    private func expectLost(at location: SourceLocation = #_sourceLocation, _ call: () async throws -> Void) async {
        let error = await #expect(throws: RedlockError.self, sourceLocation: location) { try await call() }
        #expect(error?.code == .lost && error?.message.contains("key was deleted") == true, sourceLocation: location)
    }

    @Test(
        arguments: [(1, 1, true), (3, 1, false), (3, 2, true), (3, 3, true), (5, 2, false), (5, 3, true)], [LockMode.exclusive, .shared])
    func `a call throws if a quorum lacks its key`(row: (nodes: Int, wiped: Int, isLost: Bool), mode: LockMode) async throws {
        try await expectLosses(row.isLost ? 1 : 0, nodes: row.nodes) { fleet, redlock in
            func call() async throws {
                try await redlock.withLock("a", mode) {
                    await fleet.settle()
                    for node in 1...row.wiped { await fleet.wipe(node: node) }
                }
            }
            if row.isLost { await expectLost(call) } else { try await call() }
        }
    }

    @Test func `the call waits for the reply that decides, even if a quorum has confirmed the release`() async throws {
        try await expectLosses(1) { fleet, redlock in
            await expectLost {
                try await redlock.withLock("a") {
                    await fleet.settle()
                    for node in 2...3 { await fleet.wipe(node: node) }
                    await fleet.delay(node: 3, by: .milliseconds(50))
                }
            }
        }
    }

    @Test(arguments: [false, true]) func `every kind of call reports the loss, and counts it once`(failsOver: Bool) async throws {
        try await expectLosses(4, nodes: 1, failsOver: failsOver) { fleet, redlock in
            await expectLost { try await redlock.withLock(["a", "b"]) { for name in ["a", "b"] { await fleet.free(name) } } }
            await expectLost { try await redlock.withLock(["a", "b"]) { await fleet.free("b") } }
            await expectLost { try await redlock.withUninterruptedLock("c") { _ in await fleet.free("c") } }
            await expectLost { try await redlock.semaphore("d", permits: 1).withPermit { _ in await fleet.free("d#0") } }
        }
    }

    @Test func `a closure that releases the lock itself doesn't hide the loss`() async throws {
        try await expectLosses(1) { fleet, redlock in
            await expectLost {
                try await redlock.withLock("a") { lease in
                    await fleet.settle()
                    await fleet.free("a")
                    await lease.release()
                }
            }
        }
    }

    @Test func `an extension just ahead of the release doesn't hide the loss`() async throws {
        try await expectLosses(1, nodes: 1) { fleet, redlock in
            let lease = try await redlock.acquire("a")
            await fleet.free("a")
            await fleet.delay(node: 1, by: .milliseconds(50))
            async let renewal: Void? = try? lease.extend()
            await fleet.settle()
            await lease.release()
            await renewal
        }
    }

    @Test func `an extension that still waits for a silent node doesn't hide the loss`() async throws {
        try await expectLosses(1) { fleet, redlock in
            await expectLost {
                try await redlock.withLock("a") { lease in
                    await fleet.settle()
                    await fleet.free("a")
                    await fleet.pause(node: 3)
                    Task { try? await lease.extend() }
                    await fleet.advance(by: .milliseconds(20))
                }
            }
            await fleet.resume(node: 3)
        }
    }

    @Test func `a call that doesn't wait for the release succeeds, and the loss is only counted`() async throws {
        try await expectLosses(1, nodes: 1) { fleet, redlock in
            try await redlock.withLock("a", options: LeaseOptions(extendsItself: true, waitsForRelease: false)) { await fleet.free("a") }
        }
    }

    @Test func `the loss doesn't undo a job's completion`() async throws {
        try await expectLosses(1, nodes: 1) { fleet, redlock in
            let runs = Shared(0)
            let job = Task {
                try await redlock.every(.seconds(3_600), "a") {
                    runs.withLock { $0 += 1 }
                    await fleet.free("a")
                }
            }
            await fleet.advance(by: .seconds(120))
            job.cancel()
            try await job.value
            #expect(runs.withLock { $0 } == 1)
        }
    }

    @Test func `a release that was resent finds no key, and reports no loss`() async throws {
        try await expectLosses(0, nodes: 1) { fleet, redlock in
            let lease = try await redlock.acquire("a")
            await fleet.delay(node: 1, by: .milliseconds(100))
            async let release: Void = lease.release()
            try await fleet.advance(until: "the key is deleted") { fleet.nodesRightNow(holding: "a") == 0 }
            await fleet.breakConnections()
            await release
        }
    }

    @Test func `a key that a restart has taken is protected by the quarantine`() async throws {
        try await expectLosses(0, nodes: 1) { fleet, redlock in
            let lease = try await redlock.acquire("a")
            try await fleet.restartNow(node: 1)
            await fleet.advance(by: .seconds(2))
            await fleet.wipe(node: 1)
            await lease.release()
        }
    }

    @Test func `a quarantined node that never had the key completes no quorum`() async throws {
        try await expectLosses(0) { fleet, redlock in
            try await fleet.restartNow(node: 3)
            await fleet.advance(by: .seconds(2))
            try await redlock.withLock("a") { await fleet.wipe(node: 1) }
        }
    }

    @Test(arguments: [false, true], [0, 5, 200, 3_000])
    func `a failover just before the release is no loss`(isPlanned: Bool, milliseconds: Int) async throws {
        try await expectLosses(0, nodes: 1, failsOver: true) { fleet, redlock in
            try await redlock.withLock("a") {
                if isPlanned { try await fleet.failOverAsPlanned(node: 1) } else { try await fleet.failOver(node: 1) }
                try await fleet.clock.sleep(for: .milliseconds(milliseconds))
            }
        }
    }

    @Test func `a key that expires while its release is under way is no loss`() async throws {
        try await expectLosses(0, nodes: 1) { fleet, redlock in
            let lease = try await redlock.acquire("a", ttl: .seconds(1), options: .manual)
            await fleet.pause(node: 1)
            await lease.release()
            await fleet.advance(by: .seconds(1))
            await fleet.resume(node: 1)
        }
    }
}
