import Logging
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Credentials providers that throw, are slow or hang.
@Suite(.takesTurns, .timeLimit(.minutes(2)), .namesSeed) struct FailingProviderTests {
    private struct StoreIsDown: Error {}

    /// A client whose provider runs `fetch` with the number of its call, from 1.
    private static func client(
        of fleet: TestFleet, log: RecordedLog = RecordedLog(), fetch: @escaping @Sendable (Int) async throws -> Void
    ) throws -> Redlock {
        let calls = Shared(0)
        var configuration = RedlockConfiguration(nodes: fleet.urls)
        configuration.nodes[0].authentication = .provider {
            calls.withLock { $0 += 1 }
            try await fetch(calls.withLock { $0 })
            return .init(password: "secret")
        }
        return try Redlock(configuration: configuration, logger: log.logger)
    }

    /// - Parameter delay: nil for a provider that throws.
    @Test(arguments: [nil, Duration.milliseconds(1_500), .seconds(3_600)])
    func `a holder reconnects with the last credentials, and warns once`(delay: Duration?) async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<2) { fleet in
            let log = RecordedLog(from: .warning)
            let redlock = try Self.client(of: fleet, log: log) { call in
                guard call > 1 else { return }
                guard let delay else { throw StoreIsDown() }
                try await fleet.clock.sleep(for: delay)
            }
            let lease = try await redlock.acquire("r", ttl: .seconds(10), options: .extending)
            for _ in 0..<2 {
                await fleet.breakConnections()
                await fleet.advance(by: .seconds(15))
            }
            #expect(lease.isValid)
            #expect(log.count("the last ones are tried") == 1)
            await lease.release()
        }
    }

    @Test func `a new client connects with a provider that is slower than the connection timeout`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<2) { fleet in
            let redlock = try Self.client(of: fleet) { _ in try await fleet.clock.sleep(for: .milliseconds(1_500)) }
            await fleet.advance(by: .seconds(3))
            #expect(redlock.outage == nil)
        }
    }

    @Test func `a call that hangs is cancelled in the end, and the next one serves`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<2) { fleet in
            let redlock = try Self.client(of: fleet) { if $0 == 1 { try await fleet.clock.sleep(for: .seconds(3_600)) } }
            await fleet.advance(by: .seconds(10))
            #expect(redlock.outage?.message.contains("the credentials provider") == true)
            await fleet.advance(by: .seconds(3))
            #expect(redlock.outage == nil)
        }
    }
}
