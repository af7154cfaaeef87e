import RedisServers
import Redlock

extension Bench {
    /// W9: a shared lock, a lock on two resources and a semaphore permit, each with one task. Reference: a plain lock.
    func lockTypes(on fleet: RedisFleet) async throws {
        let redlock = try client(fleet.urls)
        let meter = meter(fleet)
        let ttl = Duration.seconds(10)
        let permits = redlock.semaphore("bench/permits", permits: 3)
        let contestants = [
            CycleContestant("plain", meter) { try await redlock.acquire("bench/plain", ttl: ttl, options: .manual) },
            CycleContestant("shared", meter) { try await redlock.acquire("bench/shared", .shared, ttl: ttl, options: .manual) },
            CycleContestant("two at once", meter) { try await redlock.acquire(["bench/one", "bench/two"], ttl: ttl) },
            CycleContestant("permit", meter) { try await permits.acquire(ttl: ttl, options: .manual).lease },
        ]
        let trials = try await trials(of: contestants)
        for (contestant, own) in zip(contestants, trials).dropFirst() {
            report(contestant.name, [.acquireP50, .clientCPU, .serverCPU], of: own, to: trials[0], named: "plain")
        }
    }
}
