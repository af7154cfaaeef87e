import RedisServers
import Redlock
import RedlockNode

extension Bench {
    /// W5: the latency from a release until the next waiter holds the lock. Reference: an uncontended acquire.
    func handover(on fleet: RedisFleet) async throws {
        let redlock = try client(fleet.urls)
        let meter = meter(fleet)
        let ttl = Duration.seconds(10)
        let hold = Duration.milliseconds(20)
        let waiting = CycleContestant(name: "hand-off", meter: meter) { _, _, begun in
            let held = try await redlock.acquire("bench/handed-on", ttl: ttl, options: .manual)
            async let next = redlock.acquire("bench/handed-on", ttl: ttl, options: .manual)
            try await Task.sleep(for: hold)
            begun = BootClock.now()
            await held.release()
            return try await next.released()
        }
        // The reference sleeps just as long, because idle processors and cold caches slow down both contestants.
        let alone = CycleContestant(name: "acquire alone", meter: meter) { _, _, begun in
            try await Task.sleep(for: hold)
            begun = BootClock.now()
            return try await redlock.acquire("bench/alone", ttl: ttl, options: .manual).released()
        }
        let trials = try await trials(of: [waiting, alone], seconds: isQuick ? 1 : 4)
        report("held for 20 ms, one waits", [.acquireP50, .acquireP99], of: trials[0], to: trials[1], named: "acquire alone, as rarely")
    }
}
