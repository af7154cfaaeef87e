import RedisServers

extension Bench {
    /// W1: uncontended acquire and release. References: a bare hiredis client (the floor), and plain `PING` round
    /// trips.
    func uncontended(on fleet: RedisFleet) async throws {
        let redlock = try client(fleet.urls)
        let meter = meter(fleet)
        let ports = fleet.servers.map(\.port)
        for tasks in [1, 64, 1024] {
            let circumstances = "concurrency \(tasks)"
            let contestants: [any Contestant] = [
                CycleContestant(redlock, concurrency: tasks, meter: meter),
                try FloorContestant(ports: ports, concurrency: tasks, meter: meter),
                try FloorContestant("ping", locks: false, ports: ports, concurrency: tasks, meter: meter),
                CycleContestant(redlock, concurrency: tasks, name: "redlock on its lane", onCoordinator: true, meter: meter),
                CycleContestant.scoped(redlock, concurrency: tasks, meter: meter),
            ]
            let trials = try await trials(of: contestants, circumstances)
            let all = [Metric.acquireP50, .acquireP99, .cycleP50, .cycleP99, .rate, .clientCPU, .serverCPU]
            report(circumstances, all, of: trials[0], to: trials[1], named: "floor")
            report(circumstances, [.acquireP50], of: trials[0], to: trials[2], named: "ping")
            let onCoordinator = [Metric.acquireP50, .acquireP99, .rate, .clientCPU]
            report("\(circumstances), on the lane", onCoordinator, of: trials[3], to: trials[1], named: "floor")
            report("\(circumstances), withLock", [.clientCPU, .rate], of: trials[4], to: trials[0], named: "acquire, release")
        }
    }

    /// W8: heap allocations per uncontended acquire-release cycle.
    func allocations(on fleet: RedisFleet) async throws {
        let redlock = try client(fleet.urls)
        let meter = meter(fleet, countsAllocations: true)
        for concurrency in [1, 1024] {
            let circumstances = "concurrency \(concurrency)"
            let trials = try await trials(of: [CycleContestant(redlock, concurrency: concurrency, meter: meter)], circumstances)
            guard trials[0][0].allocations != nil else { return note("allocations can be counted on Linux with glibc only.") }
            report(circumstances, [.allocations], of: trials[0])
        }
    }
}
