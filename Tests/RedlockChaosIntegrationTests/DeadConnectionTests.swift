import FaultyLinks
import Logging
import RedisServers
import Redlock
import Synchronization
import TestSupport
import Testing

@testable import RedlockChaos

/// Connections whose packets the network silently drops, while new connections work.
@Suite(.takesTurns, .timeLimit(.minutes(2)))
struct DeadConnectionTests {
    private func withRedlock(attemptTimeout: Duration? = nil, _ body: (Redlock, (Int) -> FaultLink) async throws -> Void) async throws {
        let fleet = try await RedisFleet.start(5)
        let proxy = try await FaultProxy(clients: 1, nodePorts: fleet.servers.map(\.port))
        var configuration = RedlockConfiguration(nodes: proxy.urls(for: 0))
        configuration.quarantinesRestartedNodes = false
        configuration.connection.timeout = .seconds(4)
        if let attemptTimeout {
            configuration.attemptTimeout = attemptTimeout
            // Only a replacement may save the attempt.
            configuration.connection.longestSilence = attemptTimeout * 2
        }
        let redlock = try Redlock(configuration: configuration, logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
        do {
            try await body(redlock) { proxy.links[0][$0] }
        } catch {
            Issue.record(error)
        }
        await redlock.shutdown()
        await proxy.stop()
        await fleet.stop()
    }

    /// `CrowdTests` has leases that extend themselves, in virtual time.
    @Test("A lease outlives its connections")
    func extending() async throws {
        try await withRedlock { redlock, link in
            let lease = try await redlock.acquire("job", ttl: .seconds(60), waiting: .seconds(30), options: .manual)
            for node in 0..<5 { link(node).forget() }
            try await eventually("an extension over new connections") { (try? await lease.extend()) != nil }
            #expect(lease.isValid)
            #expect(redlock.statistics.lost == 0)
            await lease.release()
        }
    }

    @Test("The first tryAcquire after an idle night succeeds")
    func idle() async throws {
        // The connections must be replaced within one attempt timeout, however slowly a busy machine makes new ones.
        try await withRedlock(attemptTimeout: .seconds(15)) { redlock, link in
            // Each stall of this process restarts the wait for a replacement. A short TTL shortens that wait until the next heartbeat.
            try await redlock.acquire("evening", ttl: .seconds(1), waiting: .seconds(30), options: .manual).release()
            for node in 0..<5 { link(node).forget() }
            let lease = try await redlock.tryAcquire("morning")
            #expect(lease != nil)
            await lease?.release()
        }
    }

    @Test("A request that a proxy delivers after its rollback leaves no key")
    func lateRequest() async throws {
        let fleet = try await RedisFleet.start(1)
        let proxy = try await FaultProxy(clients: 1, nodePorts: [fleet[0].port])
        var configuration = RedlockConfiguration(nodes: proxy.urls(for: 0))
        configuration.quarantinesRestartedNodes = false
        configuration.attemptTimeout = .seconds(10)
        configuration.connection.longestSilence = .seconds(30)
        let redlock = try Redlock(configuration: configuration, logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
        func stop() async {
            await redlock.shutdown()
            await proxy.stop()
            await fleet.stop()
        }
        try await ending(with: stop) {
            try await redlock.acquire("first", ttl: .seconds(1), waiting: .seconds(30)).release()
            let late = Mutex<HeldRequest?>(nil)
            await proxy.links[0][0].intercept { request in
                let isFirst = late.withLock { held in
                    defer { held = held ?? request }
                    return held == nil
                }
                if !isFirst { Task { await request.deliver() } }
            }
            try await redlock.acquire("nightly", waiting: .seconds(60)).release()

            let request = try #require(late.withLock { $0 })
            await request.deliver()
            try await eventually("the execution of the late request") { request.isAnswered }
            try await eventually("its rollback", within: .seconds(15)) { try await fleet[0].cli("EXISTS", "nightly") == "0" }
        }
    }
}
