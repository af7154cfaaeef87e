import RedisServers

extension Bench {
    /// W17: the default `withLock` on free locks, on one node with an append-only file. Reference: a node without one.
    ///
    /// Several nodes on this machine would share a disk, which those of a deployment do not.
    func persistence() async throws {
        try await withOneNode { volatile in
            for policy in ["everysec", "always"] {
                let setting = "appendfsync \(policy)"
                try await withRedisFleet(1, RedisServer.Options(appendonly: true, extra: [setting])) { persistent in
                    try await compare(setting, persistent, volatile: volatile)
                }
            }
        }
    }

    private func compare(_ setting: String, _ persistent: RedisFleet, volatile: RedisFleet) async throws {
        let persistentClient = try client(try await persistent.defaultConfiguration())
        let volatileClient = try client(try await volatile.defaultConfiguration())
        for tasks in [1, 64] {
            let circumstances = "\(setting), concurrency \(tasks)"
            let contestants = [
                CycleContestant.defaultWithLock(persistentClient, concurrency: tasks, meter: meter(persistent)),
                CycleContestant.defaultWithLock(volatileClient, concurrency: tasks, meter: meter(volatile)),
            ]
            let trials = try await trials(of: contestants, circumstances)
            report(circumstances, [.acquireP50, .acquireP99, .rate], of: trials[0], to: trials[1], named: "without")
        }
        await shutdownClients()
    }
}
