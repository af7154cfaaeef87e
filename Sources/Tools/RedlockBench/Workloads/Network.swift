import FaultyLinks
import NIOCore
import RedisServers

extension Bench {
    /// W10: `withLock` with 1 ms of delay in each direction of every link. Reference: one round trip to a quorum.
    func networkDelay(on fleet: RedisFleet) async throws {
        let proxy = try await FaultProxy(clients: 1, nodePorts: fleet.servers.map(\.port))
        for link in proxy.links([0], Array(fleet.servers.indices)) { await link.begin(0, LinkCondition(delay: .milliseconds(1))) }
        let redlock = try client(proxy.urls(for: 0))
        let meter = meter(fleet)
        let contestants: [any Contestant] = [
            try FloorContestant("round trip", locks: false, ports: proxy.ports(of: 0), concurrency: 1, meter: meter),
            CycleContestant.scoped(redlock, concurrency: 1, name: "release awaited", meter: meter),
            CycleContestant.scoped(redlock, concurrency: 1, name: "release written", waitsForRelease: false, meter: meter),
        ]
        let trials = try await trials(of: contestants)
        for (contestant, own) in zip(contestants, trials).dropFirst() {
            report(contestant.name, .cycleP50, of: own, to: trials[0].map(Metric.acquireP50.value), named: "round trip")
        }
        await proxy.stop()
    }
}
