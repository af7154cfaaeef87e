import FaultyLinks
import NIOCore
import RedisServers
import Redlock
import TestSupport
import Testing

/// Ties on real sockets. The simulator covers the other numbers of nodes, clients and distances.
@Suite(.takesTurns, .timeLimit(.minutes(3))) struct TieTests {
    @Test func `exactly one client wins a tie that depends on a stalled server`() async throws {
        try await withRedisFleet(3) { fleet in
            let proxy = try await FaultProxy(clients: 2, nodePorts: fleet.servers.map(\.port))
            try await ending(with: proxy.stop) {
                // Each client reaches one of the first two servers before the other client does, so their votes are split.
                await proxy.links[0][1].begin(0, LinkCondition(delay: .milliseconds(40)))
                await proxy.links[1][0].begin(0, LinkCondition(delay: .milliseconds(40)))
                try await withRedlock(proxy.urls(for: 0)) { first in
                    try await withRedlock(proxy.urls(for: 1)) { second in
                        // The stalled server must keep open connections. A server that was never reached would count as down.
                        try await spread(first.acquire("first", ttl: .seconds(30), options: .manual), in: fleet)
                        try await spread(second.acquire("second", ttl: .seconds(30), options: .manual), in: fleet)
                        fleet[2].pause()
                        defer { fleet[2].resume() }
                        for round in 0..<3 { try await expectOneWinner(of: "round-\(round)", first, second) }
                    }
                }
            }
        }
    }

    private func expectOneWinner(of resource: String, _ first: Redlock, _ second: Redlock) async throws {
        async let ofFirst = first.tryAcquire(resource, ttl: .seconds(30), options: .manual)
        async let ofSecond = second.tryAcquire(resource, ttl: .seconds(30), options: .manual)
        let leases = try await [ofFirst, ofSecond].compactMap(\.self)
        #expect(leases.count == 1, "\(resource)")
        for lease in leases { await lease.release() }
    }
}
