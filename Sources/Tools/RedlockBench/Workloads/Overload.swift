import CommandOutput
import FaultyLinks
import NIOCore
import RedisServers
import Redlock
import RedlockNode

extension Bench {
    private static let keyPrefix = RedlockConfiguration.defaultClusterPrefix

    /// W16: one lock gets far more calls than it can serve. Reference: one caller in each client, who never has to give up.
    func overload(on fleet: RedisFleet) async throws {
        for server in fleet.servers { try await server.admit() }
        try await compareOverload("five nodes", fleet)
        guard !isQuick else { return }
        try await withOneNode { node in
            let query = "?failover=20s"
            try await admitTerm(of: node[0], at: node[0].url + query)
            try await compareOverload("one address", node, query: query)
        }
    }

    /// The links have a round trip of 4 ms, because overload costs most where a call can give up during its handover.
    private func compareOverload(_ nodes: String, _ fleet: RedisFleet, query: String = "") async throws {
        let proxy = try await FaultProxy(clients: 1, nodePorts: fleet.servers.map(\.port))
        try await ending(with: proxy.stop) {
            for link in proxy.links([0], Array(fleet.servers.indices)) { await link.begin(0, LinkCondition(delay: .milliseconds(2))) }
            let urls = proxy.urls(for: 0).map { $0 + query }
            let clients = try (0..<16).map { _ in try client(of: urls) }
            let overloaded = OverloadContestant(clients: clients, callers: 2_000)
            let busy = OverloadContestant(clients: clients, callers: clients.count)
            let trials = try await trials(of: [overloaded, busy], nodes, turns: isQuick ? 1 : 3, seconds: isQuick ? 1 : 5, warmUp: nil)
            reportBusyLock("\(nodes), \(busy.name)", [.rate], of: trials[1])
            reportBusyLock("\(nodes), \(overloaded.name)", [.rate], of: trials[0], to: trials[1], named: busy.name)
            await shutdownClients()
        }
    }

    /// Makes a client with the default settings and `keyPrefix`.
    private func client(of urls: [String]) throws -> Redlock {
        var configuration = RedlockConfiguration(nodes: urls)
        configuration.keyPrefix = Self.keyPrefix
        return try client(configuration)
    }

    /// Has a client record the node's first term, and ends that term's pause. A new server cannot have lost a lock.
    private func admitTerm(of primary: RedisServer, at url: String) async throws {
        _ = try client(of: [url])
        let deadline = ContinuousClock.now + .seconds(30)
        while .now < deadline {
            if let marker = TermMarker(try await primary.cli("GET", TermMarker.key(prefix: Self.keyPrefix))),
                try await primary.command(TermMarker.command(admitting: marker.term, prefix: Self.keyPrefix)) == "1"
            {
                await shutdownClients()
                return
            }
            try await Task.sleep(for: .milliseconds(10))
        }
        throw ToolFailure("no client has recorded the term of \(url)")
    }
}
