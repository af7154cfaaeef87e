import RedisServers

extension Bench {
    /// Compares 64 contenders on this library's wait queue, on five nodes and on one, with random retries,
    /// PostgreSQL's advisory locks and redis-py.
    ///
    /// Each contender has its own client, because the tasks of one client are served in order even without a wait
    /// queue.
    func compareOtherLocks(on fleet: RedisFleet, oneNode: RedisFleet) async throws {
        // An ACL user without ZADD cannot enqueue. Its clients retry after random delays, like other Redlock libraries.
        for server in fleet.servers {
            try await server.perform(["ACL", "SETUSER", "impatient", "on", ">x", "~*", "&*", "+@all", "-zadd"])
        }
        show("other locks: starting them")
        let postgres = isQuick ? nil : await ifPossible("PostgreSQL") { try PostgresServer() }
        defer { postgres?.stop() }
        let python = isQuick ? nil : await ifPossible("redis-py and PostgreSQL") { try await PythonEnvironment() }
        func threads(_ library: String, _ server: String?) -> PeerContestant? {
            guard let python, let server else { return nil }
            let command = python.command(for: library)
            return PeerContestant(name: library, concurrency: 64, hold: Self.hold / .seconds(1), command: command, servers: [server])
        }
        let possible: [(any Contestant)?] = [
            try contestant("Wait queue, five nodes", fleet, clients: 64),
            try contestant("Wait queue, one node", oneNode, clients: 64),
            threads("PostgreSQL", postgres?.directory),
            threads("redis-py", "\(fleet[0].port)"),
            try contestant("Random retries, five nodes", fleet, clients: 64, as: "impatient:x@"),
        ]
        let contestants = possible.compactMap(\.self)

        // Long turns, because some contenders wait for many seconds.
        let trials = try await longTrials(of: contestants, "other locks", turns: 3, seconds: 10)
        for (contestant, own) in zip(contestants, trials) {
            report(contestant.name, [.rate, .acquireP50, .acquireP99, .acquireMax, .fewestHolds, .mostHolds], of: own)
            let holds = [Metric.fewestHolds, .mostHolds].map { Int(Spread(own.map($0.value))?.median ?? 0) }
            let waits = own.flatMap(\.samples).map { Double($0.acquire) / 1e9 }
            results.waits.append(Waits(name: contestant.name, holds: holds[0]...holds[1], seconds: waits))
        }
    }
}
