import Logging
import RedlockCore
import RedlockNode
import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

/// The warnings that operators get when servers fail. Each change is logged once.
@Suite("Warnings", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct WarningTests {
    @Test("servers that fail one after the other give one warning each time that matters, and one line when they are back")
    func outage() async throws {
        try await inEachOrder(nodes: 5) { fleet in
            let log = RecordedLog()
            var configuration = fleet.configuration
            configuration.connection.timeout = .seconds(2)
            configuration.quarantinesRestartedNodes = false
            let redlock = try Redlock(configuration: configuration, logger: log.logger)
            try await redlock.withLock("job", ttl: .seconds(10)) { _ in }
            await fleet.kill(node: 1)
            await fleet.kill(node: 2)
            await fleet.advance(by: .seconds(15))
            #expect(log.count("warning locks still work, but no further server may fail") > 0)
            await fleet.kill(node: 3)
            await fleet.advance(by: .seconds(15))
            #expect(log.count("warning no locks can be taken") > 0)
            let leader = Task { try await redlock.lead("scheduler", ttl: .seconds(10)) { _ in } }
            await fleet.advance(by: .seconds(15))
            #expect(log.count("warning nobody can be elected") > 0)
            for node in 1...3 { try await fleet.restart(node: node) }
            await fleet.advance(by: .seconds(15))
            #expect(log.count("notice locks can be taken again") > 0)
            leader.cancel()
            try await leader.value
            #expect(
                log.lines.contains {
                    $0.contains("no locks can be taken") && $0.contains("refuse connections") && $0.contains(fleet.urls[2])
                })
            #expect(log.count("warning locks still work, but no further server may fail") == 1)
            #expect(log.count("warning no locks can be taken") == 1)
            #expect(log.count("nobody can be elected") == 1)
            await redlock.shutdown()
        }
    }

    @Test(arguments: [(1, "no locks can be taken"), (3, "locks still work, but no further server may fail"), (5, "a node cannot vote")])
    func `a restart logs one line when it begins, and one when it is over`(nodes: Int, warning: String) async throws {
        try await inEachOrder(nodes: nodes, seeds: 0..<1) { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            try await redlock.withLock("job") {}
            try await fleet.restartNow(node: 1)
            await fleet.advance(by: .seconds(80))
            #expect(log.count("again") > 0)
            let lines = log.lines
            #expect(lines.count == 2 && lines[0].hasPrefix("warning \(warning)") && lines[0].contains("has restarted"), "\(lines)")
            await redlock.shutdown()
        }
    }

    @Test func `a planned failover that stops locks for three seconds logs no warning`() async throws {
        try await inEachOrder(nodes: 1) { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(nodes: [fleet.urls[0] + "?failover=1s"], logger: log.logger)
            try await redlock.withLock("job") {}
            await fleet.advance(by: .seconds(5))
            await fleet.pause(node: 1)
            async let token = redlock.withLock("job") { $0.fencingToken }
            await fleet.advance(by: .seconds(3))
            #expect(redlock.outage != nil)
            await fleet.resume(node: 1)
            try await fleet.failOverAsPlanned(node: 1)
            _ = try await token
            await fleet.advance(by: .seconds(20))
            #expect(log.count("has all locks") > 0)
            let lines = log.lines
            #expect(lines.count == 1 && lines[0].hasPrefix("notice"), "\(lines)")
            await redlock.shutdown()
        }
    }

    @Test("a lock that is lost under a body that ignores cancellation is logged at once")
    func ignored() async throws {
        try await inEachOrder { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("job", ttl: .seconds(1)) { _ in
                    await fleet.take("job")
                    await fleet.advance(by: .seconds(1))
                    #expect(log.count("a lease ended before its holder released it") > 0)
                }
            }
            #expect(error?.code == .lost && error?.underlyingError == nil)
            await redlock.shutdown()
        }
    }

    @Test(
        "a holder that an outage stops is logged and counted once, and warned of again only if it outstays its lease",
        arguments: [false, true])
    func stopped(overstays: Bool) async throws {
        try await inEachOrder { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("job", ttl: .seconds(2)) { _ in
                    for node in 1...2 { await fleet.kill(node: node) }
                    try? await fleet.clock.sleep(for: .seconds(60))
                    if overstays { await fleet.advance(by: .seconds(1)) }
                }
            }
            #expect(error?.code == .lost)
            #expect(redlock.statistics.lost == 1)
            #expect(log.count("a holder was told to stop") > 0)
            if overstays { #expect(log.count("a lease ended before") > 0) }
            await redlock.shutdown()
            #expect(log.count("a holder was told to stop") == 1 && log.count("a lease ended before") == (overstays ? 1 : 0))
        }
    }

    @Test("a leader that an outage stops is logged")
    func stoppedLeader() async throws {
        try await inEachOrder { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            let candidacy = Task {
                try await redlock.lead("scheduler", ttl: .seconds(2)) { _ in
                    for node in 1...2 { await fleet.kill(node: node) }
                    try await fleet.clock.sleep(for: .seconds(60))
                }
            }
            await fleet.advance(by: .seconds(3))
            #expect(redlock.statistics.lost == 1)
            #expect(log.count("a holder was told to stop") > 0)
            await redlock.shutdown()
            let error = await #expect(throws: RedlockError.self) { try await candidacy.value }
            #expect(error?.code == .shutDown)
        }
    }

    @Test("a lease that is dropped without a release keeps its lock, and the warning names it")
    func dropped() async throws {
        try await inEachOrder { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            _ = try await redlock.acquire("report", ttl: .seconds(60), options: .manual)
            #expect(await fleet.nodes(holding: "report") >= 2)
            #expect(log.lines.contains { $0.contains("dropped without a release") && $0.contains("report") && $0.contains("atLeast") })
            await redlock.shutdown()
        }
    }

    @Test("a warning about a server's settings is logged once for each node and server process")
    func settings() throws {
        let warning = try #require(NodeWarning(aboutCertificateOf: try NodeEndpoint("rediss://a?insecure=true")))
        var reporter = HealthReporter()
        let connections = [(0, "first"), (0, "first"), (1, "other"), (0, "restarted"), (0, "restarted")]
        let isLogged = connections.map { reporter.noteWarning(warning, about: NodeID($0.0), runID: $0.1) }
        #expect(isLogged == [true, false, true, true, false])
    }

    @Test("each change in the number of voting nodes is logged once")
    func levels() {
        var watch = HealthReporter()
        let quorum = Quorum(nodes: 3)
        let messages = [3, 2, 2, 1, 0, 2, 3, 3].map { watch.update(to: .init(votingNodes: $0, of: 3, quorum: quorum))?.0 }
        #expect(messages == [nil, .warning, nil, .warning, nil, .notice, .notice, nil])
        var single = HealthReporter()
        #expect(single.update(to: .init(votingNodes: 1, of: 1, quorum: Quorum(nodes: 1)))?.0 == nil, "a single server is a choice")
    }
}
