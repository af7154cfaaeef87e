import RedlockNode
import RedlockTesting
import Synchronization
import TestSupport
import Testing

@testable import Redlock

/// `?throwaway=true` in the URL of a development server.
@Suite(.takesTurns, .timeLimit(.minutes(2)), .namesSeed) struct ThrowawayTests {
    @Test func `a throwaway server votes at once, also after a restart, and the log says so`() async throws {
        try await inEachOrder(nodes: 1) { fleet in
            try await fleet.restartNow(node: 1)
            let log = RecordedLog()
            let redlock = try Redlock(nodes: [fleet.urls[0] + "?throwaway=true"], logger: log.logger)
            try await redlock.withLock("r") {}
            #expect(log.count("warning a node is for development only") > 0)
            #expect(log.lines.count == 1)
            try await fleet.restartNow(node: 1)
            try await redlock.withLock("r") {}
            #expect(fleet.elapsed < .seconds(2))
            await redlock.shutdown()
        }
    }

    @Test func `the other nodes keep their quarantine`() async throws {
        try await inEachOrder { fleet in
            for node in 1...3 { try await fleet.restartNow(node: node) }
            let urls = zip(fleet.urls, ["?throwaway=true", "?throwaway=false", ""]).map { $0 + $1 }
            let redlock = try Redlock(nodes: urls, logger: RecordedLog().logger)
            let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("r") }
            #expect(error?.nodes.map { $0.reason?.contains("is paused") } == [nil, true, true])
            await redlock.shutdown()
        }
    }

    @Test(arguments: [
        ("redis://a?failover=20s&throwaway=true", nil), ("redis+sentinel://a,b,c/name?throwaway=true", nil),
        ("redis+cluster://a,b,c?voters=3&throwaway=true", nil), ("redis://a?throwaway=true", Duration.seconds(20)),
    ])
    func `a node that fails over refuses it`(url: String, failover: Duration?) {
        var configuration = RedlockConfiguration(nodes: [url])
        configuration.failover = failover
        let error = #expect(throws: RedlockError.self) { try ValidatedConfiguration(configuration) }
        #expect(
            error?.message
                == "node 1 fails over, but throwaway=true is only for a standalone server; remove it, \(SharedSettings.inAllClients)")
    }

    @Test func `a value that is neither true nor false is refused`() {
        let error = #expect(throws: RedlockError.self) { try ValidatedConfiguration(.init(nodes: ["redis://a?throwaway=maybe"])) }
        #expect(error?.message.hasSuffix("throwaway has an unknown value: write true or false") == true)
    }

    @Test func `clients that disagree about it have different shared settings`() throws {
        let settings = try ["redis://a", "redis://a?throwaway=true"].map { try ValidatedConfiguration(.init(nodes: [$0])).sharedSettings }
        #expect(settings[0] != settings[1])
    }
}
