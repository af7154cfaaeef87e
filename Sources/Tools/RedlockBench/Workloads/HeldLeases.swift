import CommandOutput
import RedisServers
import Redlock
import RedlockCore

extension Bench {
    /// W6: many self-extending leases. Measures the CPU time of an extension and the memory of a lease.
    func heldLeases(on fleet: RedisFleet) async throws {
        // Each lease is extended once per third of its TTL.
        try await hold(10_000, .seconds(12), fleet)
        if !isQuick { try await hold(100_000, .seconds(60), fleet) }
    }

    private func hold(_ count: Int, _ ttl: Duration, _ fleet: RedisFleet) async throws {
        let circumstances = "\(Quantity.grouped(Double(count))) leases"
        let redlock = try client(fleet.urls)
        await (try redlock.acquire("bench/first", ttl: ttl, options: .manual)).release()
        let before = ProcessStatistics.residentBytes()
        show("\(circumstances): acquiring")
        let leases = try await acquire(count, ttl, from: redlock)
        let growth = ProcessStatistics.growth(since: before)

        show("\(circumstances): watching them extend themselves")
        let extended = try await extensions(fleet[0])
        var trial = try await meter(fleet).measure {
            try await Task.sleep(for: ttl / 3)
            return []
        }
        trial.cycles = try await extensions(fleet[0]) - extended
        trial.memory = growth.map { $0 / count }
        guard trial.cycles > 0, leases.allSatisfy(\.isValid) else { throw ToolFailure("\(count) leases did not extend themselves") }

        report(circumstances, [.extensionClientCPU, .extensionServerCPU, .extensions, .memoryPerLease], of: [trial])
        show("\(circumstances): letting go of them")
        await shutdownClients()
        for server in fleet.servers { try await server.perform("FLUSHALL") }
    }

    private func acquire(_ count: Int, _ ttl: Duration, from redlock: Redlock) async throws -> [Lease] {
        try await withThrowingTaskGroup(of: [Lease].self) { group in
            let workers = 256
            for worker in 0..<workers {
                group.addTask {
                    var own: [Lease] = []
                    for index in stride(from: worker, to: count, by: workers) {
                        own.append(try await redlock.acquire("bench/held/\(index)", ttl: ttl, options: .extending))
                    }
                    return own
                }
            }
            return try await group.reduce(into: []) { $0 += $1 }
        }
    }

    /// The number of scripts that a server has run. Here, all of them are extensions.
    private func extensions(_ server: RedisServer) async throws -> Int {
        let statistics = try await server.cli("INFO", "commandstats")
        return statistics.firstMatch(of: /cmdstat_evalsha:calls=(\d+)/).flatMap { Int($0.1) } ?? 0
    }
}
