import RedisServers
import Redlock

extension Bench {
    /// W0 and ONE: `withLock` on free locks, with the default settings and no optional argument. References: `acquire`
    /// on the same client, and `acquire` on a client that differs only in having fencing off.
    func defaultCall(on fleet: RedisFleet) async throws {
        let configuration = try await fleet.defaultConfiguration()
        var withoutFencing = configuration
        withoutFencing.fencing = false
        let fenced = try client(configuration)
        let unfenced = try client(withoutFencing)
        let meter = meter(fleet)
        let metrics = [Metric.acquireP50, .rate, .clientCPU, .serverCPU]
        for tasks in [1, 16, 64, 512, 1024] {
            let circumstances = "withLock, concurrency \(tasks)"
            let contestants = [
                CycleContestant.defaultWithLock(fenced, concurrency: tasks, meter: meter),
                CycleContestant.defaultAcquire(fenced, concurrency: tasks, name: "acquired", meter: meter),
                CycleContestant.defaultAcquire(unfenced, concurrency: tasks, name: "unfenced", meter: meter),
            ]
            // Short turns keep this workload at about a minute, so that it can be run after every change.
            let trials = try await trials(of: contestants, circumstances, seconds: min(turnSeconds, 0.5))
            report(circumstances, metrics, of: trials[0], to: trials[1], named: "acquire")
            report(circumstances, metrics, of: trials[0], to: trials[2], named: "unfenced acquire")
        }
    }
}

extension RedisFleet {
    /// Admits the servers, so that the restart quarantine can stay on, and returns the default settings for them.
    func defaultConfiguration() async throws -> RedlockConfiguration {
        for server in servers { try await server.admit() }
        return RedlockConfiguration(nodes: urls)
    }
}
