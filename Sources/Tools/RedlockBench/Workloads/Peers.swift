import Foundation
import RedisServers

extension Bench {
    /// Another lock library, and the command that measures it.
    private struct Peer {
        let name: String
        let command: [String]
    }

    /// PEERS: Python's Redlock libraries on five nodes, redis-py's lock on one, and the programs of `--peer` on both.
    func peers(on fleet: RedisFleet) async throws {
        let programs = peerPrograms.map { Peer(name: URL(fileURLWithPath: $0).lastPathComponent, command: [$0]) }
        let python = await pythonForPeers()
        func inPython(_ libraries: String...) -> [Peer] {
            guard let python else { return [] }
            return libraries.map { Peer(name: $0, command: python.command(for: $0)) }
        }
        try await compare(programs + inPython("redlock-py", "pottery"), on: fleet)
        await shutdownClients()
        try await withOneNode { try await compare(programs + inPython("redis-py"), on: $0) }
    }

    /// Measures each peer with 1 and 64 callers. References, on the same servers: this library's default `withLock`,
    /// and its `acquire` without fencing, which the peers lack.
    private func compare(_ peers: [Peer], on fleet: RedisFleet) async throws {
        let nodes = fleet.servers.count == 1 ? ", one node" : ""
        let ports = fleet.servers.map { "\($0.port)" }
        let byDefault = try client(try await fleet.defaultConfiguration())
        let unfenced = try client(fleet.urls)
        for peer in peers {
            for callers in [1, 64] {
                let circumstances = "\(peer.name)\(nodes), \(callers == 1 ? "one caller" : "\(callers) callers")"
                let contestants: [any Contestant] = [
                    PeerContestant(name: peer.name, concurrency: callers, command: peer.command, servers: ports),
                    CycleContestant.defaultWithLock(byDefault, concurrency: callers, meter: meter(fleet)),
                    CycleContestant(unfenced, concurrency: callers, meter: meter(fleet)),
                ]
                await ifPossible(peer.name) {
                    let trials = try await trials(of: contestants, circumstances, turns: isQuick ? 3 : 5)
                    let metrics = [Metric.clientCPU, .acquireP50, .acquireP99, .rate]
                    report(circumstances, metrics, of: trials[0], to: trials[1], named: "withLock")
                    report(circumstances, metrics, of: trials[0], to: trials[2], named: "redlock")
                }
            }
        }
    }

    private func pythonForPeers() async -> PythonEnvironment? {
        guard !isQuick else {
            note("the Python libraries are left out with --quick.")
            return nil
        }
        show("making a Python environment")
        return await ifPossible("the Python libraries") { try await PythonEnvironment() }
    }
}
