import Logging
import Redlock
import RedlockCore
import RedlockNodeModel
import RedlockTesting
import TestSupport
import Testing

/// A server that has evicted keys or been flushed grants no new locks for one quarantine (Protocol.md#evictions-and-flushes).
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct KeyLossTests {
    enum Loss: CaseIterable {
        case eviction, flush

        var symptom: String { self == .eviction ? "evicted keys" : "been flushed" }
    }

    /// Q, with the default settings.
    private static let quarantine = Duration.milliseconds(60_602)

    /// Runs `body` with servers that have the eviction policy of most managed services.
    private func withEvictingFleet(
        nodes: Int = 1, policy: String = "volatile-lru", _ body: @escaping @Sendable (TestFleet) async throws -> Void
    ) async throws {
        try await inEachOrder(nodes: nodes, seeds: 0..<2) { fleet in
            for node in 1...nodes { await fleet.alter(node: node) { server, _ in server.evictionPolicy = policy } }
            try await body(fleet)
        }
    }

    /// The error of one attempt to acquire a lock that nobody else uses; nil if the attempt succeeds.
    private static func refusal(by redlock: Redlock) async -> RedlockError? {
        do {
            await (try redlock.acquire("other", waiting: .zero)).release()
            return nil
        } catch {
            return error
        }
    }

    @Test(arguments: Loss.allCases, ["connected", "new", "behind failover", "without scripts"])
    func `nobody gets a lock that the servers have lost until it has expired`(loss: Loss, client: String) async throws {
        for nodes in [1, 3] {
            try await withEvictingFleet(nodes: nodes) { fleet in
                let configure = { (configuration: inout RedlockConfiguration) in
                    if client == "behind failover" { configuration.failover = .seconds(2) }
                    configuration.usesScripts = client != "without scripts"
                    configuration.fencing = configuration.usesScripts
                }
                try await withClient(of: fleet, configure) { connected in
                    let first = try await connected.acquire("r", ttl: .seconds(60), options: .manual)
                    await fleet.advance(by: .seconds(1))
                    for node in 1...nodes { await fleet.lose(by: loss, on: node) }
                    let lostAt = fleet.elapsed
                    try await withClient(of: fleet, configure) { new in
                        let redlock = client == "new" ? new : connected
                        let error = await Self.refusal(by: redlock)
                        #expect(error?.code == .unreachable)
                        #expect(error?.description.contains(loss.symptom) == true, "\(error as Any)")
                        let second = try await redlock.acquire("r", waiting: .seconds(90))
                        #expect(!first.isValid && fleet.elapsed - lostAt >= Self.quarantine)
                        #expect(second.fencingToken > first.fencingToken || client == "without scripts")
                        await second.release()
                    }
                }
            }
        }
    }

    @Test(arguments: Loss.allCases)
    func `the grant that first meets a loss does not count`(loss: Loss) async throws {
        try await withEvictingFleet { fleet in
            let log = RecordedLog(from: .warning)
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            #expect(await Self.refusal(by: redlock) == nil)
            await fleet.lose(by: loss, on: 1)
            let error = await Self.refusal(by: redlock)
            #expect(error?.code == .unreachable && error?.retryAfter ?? .zero >= Self.quarantine, "\(error as Any)")
            #expect(await fleet.nodes(holding: "other") == 0)
            #expect(log.lines.count { $0.contains("may have lost locks") && $0.contains(loss.symptom) } == 1, "\(log.lines)")
            await redlock.shutdown()
        }
    }

    @Test(arguments: Loss.allCases)
    func `short-lived clients share one pause`(loss: Loss) async throws {
        try await withEvictingFleet { fleet in
            await fleet.lose(by: loss, on: 1)
            await fleet.advance(by: .seconds(600))
            var refusals = 0
            while refusals < 20, try await withClient(of: fleet, { _ in }, { await Self.refusal(by: $0) }) != nil {
                refusals += 1
                await fleet.advance(by: .seconds(10))
            }
            #expect(refusals == 7)
        }
    }

    @Test func `a server that could evict keys but doesn't is never paused`() async throws {
        try await withEvictingFleet(policy: "allkeys-lru") { fleet in
            for _ in 1...3 {
                try await withClient(of: fleet) { redlock in
                    try await redlock.withLock("r") { await fleet.advance(by: .seconds(30)) }
                    #expect(await Self.refusal(by: redlock) == nil)
                }
            }
        }
    }

    @Test(arguments: [1, 3])
    func `a holder keeps its lock while its servers evict other keys, and each eviction starts the pause again`(nodes: Int) async throws {
        try await withEvictingFleet(nodes: nodes) { fleet in
            try await withClient(of: fleet) { redlock in
                try await redlock.withLock("r") { lease in
                    for _ in 1...10 {
                        for node in 1...nodes { await fleet.alter(node: node) { server, _ in server.node.evict([]) } }
                        await fleet.advance(by: .seconds(20))
                        #expect(await Self.refusal(by: redlock)?.code == .unreachable)
                    }
                    #expect(lease.isValid && !Task.isCancelled)
                }
            }
        }
    }

    @Test(arguments: [true, false])
    func `a node that may have evicted its vote for another client doesn't begin to vote for a holder`(isEvicted: Bool) async throws {
        try await withEvictingFleet(nodes: 3) { fleet in
            try await withClient(of: fleet) { redlock in
                let key = NodeKey.lock(LockKey("r"))
                await fleet.alter(node: 3) { _ = $0.node.apply(.set(key, .token(LockToken(high: 1, low: 2)), ttl: 60_000), at: $1) }
                let lease = try await redlock.acquire("r", ttl: .seconds(9), options: .extending)
                await fleet.alter(node: 3) { server, _ in
                    if isEvicted { server.node.evict([key]) } else { server.node.keys[key] = nil }
                }
                await fleet.advance(by: .seconds(7))
                #expect(await fleet.nodes(holding: "r") == 3 && lease.isValid)
                await fleet.kill(node: 2)
                await fleet.advance(by: .seconds(20))
                #expect(lease.isValid != isEvicted)
            }
        }
    }

    @Test func `a waiter doesn't count the handover of an evicted lock`() async throws {
        try await withEvictingFleet { fleet in
            try await withClient(of: fleet, { $0.nodes = fleet.nodesAcceptingEviction }) { careless in
                try await withClient(of: fleet) { waiter in
                    // After a brief hold, a client asks for no reservation, so the handover itself would be its vote.
                    try await waiter.withLock("r") {}
                    await fleet.take("r")
                    let call = Task { try await waiter.withLock("r", waiting: .seconds(90)) { fleet.elapsed } }
                    await fleet.advance(by: .milliseconds(300))
                    await fleet.lose(by: .eviction, on: 1)
                    try await careless.withLock("r") {}
                    #expect(try await call.value >= Self.quarantine)
                }
            }
        }
    }

    @Test func `a client notices that its server has got an evicting policy`() async throws {
        try await withEvictingFleet(policy: "noeviction") { fleet in
            try await withClient(of: fleet) { redlock in
                #expect(await Self.refusal(by: redlock) == nil)
                await fleet.alter(node: 1) { server, _ in server.evictionPolicy = "volatile-lru" }
                await fleet.advance(by: .seconds(3))
                // No time passes from here on, so only a client that knows the policy reads the count again.
                #expect(await Self.refusal(by: redlock) == nil)
                await fleet.lose(by: .eviction, on: 1)
                #expect(await Self.refusal(by: redlock)?.code == .unreachable)
            }
        }
    }

    @Test(arguments: Loss.allCases, ["accept=eviction", "throwaway=true", "no quarantine"])
    func `only the settings that give up the pause keep the server voting`(loss: Loss, setting: String) async throws {
        try await withEvictingFleet { fleet in
            let configure = { (configuration: inout RedlockConfiguration) in
                configuration.quarantinesRestartedNodes = setting != "no quarantine"
                if setting.contains("=") { configuration.nodes = RedlockConfiguration(nodes: ["\(fleet.urls[0])?\(setting)"]).nodes }
            }
            try await withClient(of: fleet, configure) { connected in
                #expect(await Self.refusal(by: connected) == nil)
                await fleet.lose(by: loss, on: 1)
                let votes = setting != "accept=eviction" || loss == .eviction
                #expect((await Self.refusal(by: connected) == nil) == votes)
                let refusalOfNewClient = try await withClient(of: fleet, configure) { await Self.refusal(by: $0) }
                #expect((refusalOfNewClient == nil) == votes)
            }
        }
    }

    @Test(arguments: ["never", "just before", "shortly before", "long before"])
    func `a planned failover skips its pause only if the old primary has evicted nothing for a quarantine`(eviction: String) async throws {
        try await withEvictingFleet { fleet in
            try await withClient(of: fleet, { $0.failover = .seconds(2) }) { redlock in
                #expect(await Self.refusal(by: redlock) == nil)
                await fleet.advance(by: .seconds(5))
                if eviction != "never" { await fleet.lose(by: .eviction, on: 1) }
                if eviction.hasSuffix("ly before") { await fleet.advance(by: .seconds(50)) }
                if eviction == "long before" { await fleet.advance(by: .seconds(70)) }
                try await fleet.failOverAsPlanned(node: 1)
                await fleet.advance(by: .seconds(30))
                #expect((await Self.refusal(by: redlock) == nil) == ["never", "long before"].contains(eviction))
            }
        }
    }

    @Test(arguments: ["", "shop:"])
    func `no lock can have the marker's name`(prefix: String) async throws {
        try await withVirtualClient(nodes: 1, seeds: 0..<1, { $0.keyPrefix = prefix }) { _, redlock in
            let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("redlock.admitted:redlock.intact") }
            #expect(error?.description.contains("reserved") == true)
        }
    }
}

extension TestFleet {
    /// Takes the lock `r` from a node.
    fileprivate func lose(by loss: KeyLossTests.Loss, on node: Int) async {
        await alter(node: node) { server, now in
            server.admitsFirstTerm = false
            if loss == .eviction { server.node.evict([.lock(LockKey("r"))]) } else { _ = server.node.apply(.flush, at: now) }
        }
    }

    fileprivate var nodesAcceptingEviction: [RedlockConfiguration.Node] {
        RedlockConfiguration(nodes: urls.map { "\($0)?accept=eviction" }).nodes
    }
}
