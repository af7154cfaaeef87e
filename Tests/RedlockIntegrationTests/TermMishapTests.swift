import FaultyLinks
import RedisServers
import Redlock
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// Holders and pauses when a real primary is flushed or full, lags, has a wrong clock, or gets its name back.
@Suite(.takesTurns, .timeLimit(.minutes(3))) struct TermMishapTests: FailoverSuite {
    private static let markerKey = TermMarker.key(prefix: "")

    /// Runs `body` with two unrelated servers and an address that leads to the first, whose first term is admitted.
    private func withAddress(_ body: (RedisFleet, FaultLink, _ mine: Redlock, _ theirs: Redlock) async throws -> Void) async throws {
        try await withRedisFleet(2) { fleet in
            let proxy = try await FaultProxy(clients: 1, nodePorts: [fleet[0].port])
            let link = proxy.links[0][0]
            try await withClients(["redis://127.0.0.1:\(link.port)?failover=100ms"]) { mine, theirs in
                let term = try await marker(on: fleet[0]).term
                try await fleet[0].perform(TermMarker.command(admitting: term, prefix: ""))
                for client in [mine, theirs] { try await client.withLock("ready") { _ in } }
                try await body(fleet, link, mine, theirs)
            }
            await proxy.stop()
        }
    }

    private func marker(on server: RedisServer, where isWanted: (TermMarker) -> Bool = { _ in true }) async throws -> TermMarker {
        var marker: TermMarker?
        try await eventually("a client has written the term marker") {
            marker = TermMarker(try await server.cli("GET", Self.markerKey))
            return marker.map(isWanted) == true
        }
        return try #require(marker)
    }

    private func extendSoon(_ lease: Lease) async throws {
        try await eventually("an extension counts", within: .seconds(45)) {
            try await Task.sleep(for: .milliseconds(200))
            return (try? await lease.extend()) != nil
        }
    }

    @Test func `after a flush, a holder is told to stop although the node pauses`() async throws {
        try await withAddress { fleet, _, mine, _ in
            let lease = try await mine.acquire("r", ttl: .seconds(60), options: .manual)
            try await fleet[0].perform("FLUSHALL")
            try await outage(of: mine, says: "paused")
            await #expect(throws: RedlockError.self) { try await lease.extend() }
            #expect(await lease.waitForLoss() == .refused)
            await lease.release()
        }
    }

    @Test(.long) func `a holder survives the deletion of the marker alone`() async throws {
        try await withAddress { fleet, _, mine, _ in
            let lease = try await mine.acquire("r", ttl: .seconds(60), options: .manual)
            try await fleet[0].perform("DEL", Self.markerKey)
            try await outage(of: mine, says: "paused")
            try await extendSoon(lease)
            await lease.release()
        }
    }

    @Test(.long) func `a holder survives a failover to a server that is full and lacks its key`() async throws {
        try await withAddress { fleet, link, mine, _ in
            let lease = try await mine.acquire("r", ttl: .seconds(60), options: .manual)
            try await fleet[1].perform("CONFIG", "SET", "maxmemory", "1")
            await link.divert(to: fleet[1].port)
            // The clients know an earlier term, so the empty server does not pass for a new node.
            #expect(try await !marker(on: fleet[1]).isFirst)
            try await extendSoon(lease)
            #expect(try await fleet[1].cli("EXISTS", "r") == "1")
            await lease.release()
        }
    }

    @Test(.long) func `a holder outlasts a released key that the new primary still has`() async throws {
        try await withAddress { fleet, link, mine, _ in
            let lease = try await mine.acquire("r", ttl: .seconds(60), options: .manual)
            let probe = try await mine.acquire("probe", ttl: .seconds(60), options: .manual)
            try await fleet[1].perform("SET", "r", String(repeating: "0", count: 32), "PX", "600000")
            await link.divert(to: fleet[1].port)
            _ = try await marker(on: fleet[1])
            try await extendSoon(probe)
            await #expect(throws: RedlockError.self) { try await lease.extend() }
            try await fleet[1].perform("DEL", "r")
            try await extendSoon(lease)
            await lease.release()
            await probe.release()
        }
    }

    @Test func `a name that returns to a server with an old marker starts a new pause`() async throws {
        try await withAddress { fleet, link, mine, _ in
            await link.divert(to: fleet[1].port)
            _ = try await marker(on: fleet[1])
            try await outage(of: mine, says: "paused")
            await link.divert(to: fleet[0].port)
            let returned = try await marker(on: fleet[0]) { $0.since > .zero }
            #expect(!returned.isFirst)
        }
    }

    @Test(.long) func `a marker from before the clock was set back costs one pause`() async throws {
        try await withRedisServer { server in
            let url = server.url + "?failover=100ms"
            try await withClients([url]) { _, _ in _ = try await marker(on: server) }
            let old = try await marker(on: server)
            let inAnHour = (old.since + .seconds(3600)).count / 1_000
            try await server.perform("SET", Self.markerKey, "\(old.term.runID) \(old.term.replicationID) 0 \(inAnHour) 0 first")
            try await withClients([url], maxTTL: .seconds(4)) { mine, _ in
                try await mine.withLock("r", ttl: .seconds(4)) { #expect($0.isValid) }
            }
        }
    }
}
