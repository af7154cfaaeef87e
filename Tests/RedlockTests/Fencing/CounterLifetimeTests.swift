import Redlock
import RedlockCore
import RedlockTesting
import TestSupport
import Testing

/// What `FencingParameters.timeToLive` must be long enough for. No simulated run lasts until a counter expires.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct CounterLifetimeTests {
    private static func withOneNode(
        maxTTL: Duration, _ test: @escaping @Sendable (TestFleet, Redlock, _ lifetime: Duration) async throws -> Void
    ) async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            var configuration = fleet.configuration
            configuration.maxTTL = maxTTL
            let lifetime = configuration.fences.timeToLive.duration
            try await withClient(of: fleet, { $0 = configuration }) { try await test(fleet, $0, lifetime) }
        }
    }

    /// A holder reads the node's clock every second, so hours of virtual time are left to the nightly checks.
    @Test(arguments: [Duration.seconds(60), .seconds(LongChecks.isNightly ? 3600 : 330)])
    func `a leader keeps its token for several lifetimes of its counter`(maxTTL: Duration) async throws {
        try await Self.withOneNode(maxTTL: maxTTL) { fleet, redlock, lifetime in
            let tokens = Shared<[UInt64]>([])
            let leading = Task {
                try await redlock.lead("z", ttl: maxTTL) { term in
                    tokens.withLock { $0.append(term.fencingToken) }
                    try await fleet.clock.sleep(for: .seconds(1_000_000))
                }
            }
            try await fleet.advance(until: "the election") { tokens.withLock { !$0.isEmpty } }
            for _ in 0..<3 {
                await fleet.advance(by: max(lifetime, .seconds(600)))
                var reported: UInt64?
                for await leader in redlock.leader(of: "z").prefix(1) { reported = leader?.fencingToken }
                #expect(tokens.withLock { $0 } == [reported])
            }
            leading.cancel()
            try await leading.value
        }
    }

    /// A step stands for a failover to a replica whose clock is behind, by as much as A5 allows for counters that expire.
    @Test(arguments: [(Duration.seconds(60), Duration.seconds(590)), (.seconds(3600), .seconds(7200))])
    func `tokens rise after a counter has expired, although the clock is then far behind`(maxTTL: Duration, behind: Duration) async throws {
        try await Self.withOneNode(maxTTL: maxTTL) { fleet, redlock, lifetime in
            func token(of name: String) async throws -> UInt64 { try await redlock.withLock(name) { $0.fencingToken } }
            let before = try await token(of: "z")
            let control = try await token(of: "control")
            // The floor's lifetime begins with the sweep.
            await fleet.advance(by: lifetime + .seconds(6))
            await fleet.stepClocks(by: .zero - behind)
            #expect(try await token(of: "z") > before)
            await fleet.stepClocks(by: .zero - lifetime)
            #expect(try await token(of: "control") < control, "the counters have expired")
        }
    }
}
