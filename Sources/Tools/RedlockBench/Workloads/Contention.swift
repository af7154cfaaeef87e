import RedisServers
import Redlock

extension Bench {
    /// How long each contender holds a contended lock.
    static let hold = Duration.milliseconds(1)
    /// The seconds of warm-up for many clients that start at once. They need a second to learn the nodes' clocks.
    static let clockWarmUp = 1.2

    /// W4: many tasks contend for one lock. In the ideal case, each hold follows the previous one after one round trip.
    func contention(on fleet: RedisFleet) async throws {
        for (contenders, clients) in isQuick ? [(2, 2), (64, 4)] : [(2, 2), (64, 1), (64, 4), (64, 64)] {
            try await compareToOneTask(contenders, clients: clients, fleet)
        }
        try await withRedisFleet { degraded in
            if !isQuick {
                degraded[0].pause()
                try await compare("one node paused", degraded, healthy: fleet)
                degraded[0].resume()
            }
            for node in [0, 1] { await degraded[node].kill() }
            try await compare("two nodes dead", degraded, healthy: fleet)
            if !isQuick {
                try await degraded[0].restart()
                try await compare("one node dead, one back and empty", degraded, healthy: fleet)
            }
        }
        try await withOneNode { try await compareOtherLocks(on: fleet, oneNode: $0) }
    }

    /// Makes a contestant whose tasks acquire one lock, hold it briefly, and request it again immediately.
    ///
    /// The tasks are divided among `count` new clients, each of which stands for one process of a service.
    ///
    /// - Parameter user: the credentials for the URLs, as `name:password@`.
    func contestant(
        _ name: String, _ fleet: RedisFleet, contenders: Int = 64, clients count: Int, as user: String = ""
    ) throws -> CycleContestant {
        let urls = fleet.urls.map { $0.replacing("redis://", with: "redis://\(user)") }
        let clients = try (0..<count).map { _ in try client(urls) }
        return CycleContestant(name: name, meter: meter(fleet), tasks: contenders) { task, _, _ in
            let client = clients[task % count]
            return try await client.acquire("bench/contended", ttl: .seconds(10), waiting: .seconds(60), options: .manual).released(
                after: Self.hold)
        }
    }

    /// Runs trials that are long enough for every contender to get the lock several times.
    func longTrials(
        of contestants: [any Contestant], _ circumstances: String, turns: Int = 5, seconds: Double = 3
    ) async throws -> [[Trial]] {
        try await trials(
            of: contestants, circumstances, turns: isQuick ? 2 : turns, seconds: isQuick ? 0.5 : seconds, warmUp: Self.clockWarmUp)
    }

    /// Compares contenders with the ideal that a single task shows: one hold and one round trip for each acquisition.
    private func compareToOneTask(_ contenders: Int, clients: Int, _ fleet: RedisFleet) async throws {
        let circumstances = "\(contenders) contenders in \(clients) client\(clients == 1 ? "" : "s"), 1 ms holds"
        let together = try contestant("contenders", fleet, contenders: contenders, clients: clients)
        let alone = try contestant("alone", fleet, contenders: 1, clients: 1)
        let trials = try await longTrials(of: [together, alone], circumstances)
        let holds = trials[1].map { Metric.cycleP50.value($0) - Metric.acquireP50.value($0) }
        report(circumstances, .rate, of: trials[0], to: holds.map { 1e6 / $0 }, named: "one after the other")
        for metric in [Metric.acquireP99, .acquireMax] {
            report(circumstances, metric, of: trials[0], to: holds.map { $0 * Double(contenders) }, named: "everybody once")
        }
        report(circumstances, [.acquireP50, .fewestHolds, .mostHolds, .share, .serverCPU], of: trials[0])
        await shutdownClients()
    }

    /// Compares 64 contenders in 4 clients on degraded nodes with the same load on healthy nodes.
    private func compare(_ outage: String, _ degraded: RedisFleet, healthy: RedisFleet) async throws {
        let contestants = [try contestant(outage, degraded, clients: 4), try contestant("healthy", healthy, clients: 4)]
        let trials = try await longTrials(of: contestants, outage)
        report("the same with \(outage)", [.rate, .acquireP99, .acquireMax, .share], of: trials[0], to: trials[1], named: "healthy")
        await shutdownClients()
    }
}
