import Redlock
import RedlockNode

extension Recipe {
    /// All recipes, in the order in which tutorials introduce them.
    static let all: [Recipe] = [
        .none, .incr, .setnxExpire, .setnxExpireRepair, .setNXDel, .getThenDel, .watchMulti, .setNXLua, .setNXLuaFailover, .redlock,
        .redlockFailover,
    ]

    /// The control, which takes no lock. Shows that concurrent buyers do oversell if nothing stops them.
    static let none = Recipe(name: "none", summary: "no lock at all", deployment: .nothing, expected: [.buyers: .oversold]) { _, _ in
        RecipeClient(acquire: { _, _, _ in Hold {} }, close: {})
    }

    /// Locks with INCR and EXPIRE. If the holder dies between the two, the counter never expires and nobody gets the
    /// lock again. If the work outlives the TTL, DEL deletes the next holder's lock.
    static let incr = Recipe("incr", "INCR = 1, then EXPIRE; DEL", expected: dies(.deadlocked, outlives: .stole)) { redis, key, ttl in
        try await redis.run("INCR", key) == .integer(1) ? try await expireLater(redis, key, ttl) : nil
    }

    /// Locks with SETNX and EXPIRE. Like `incr`, it deadlocks if the holder dies between the two, and deletes the next
    /// holder's lock if the work outlives the TTL.
    static let setnxExpire = Recipe(
        "setnx-expire", "SETNX, then EXPIRE; DEL", expected: dies(.deadlocked, outlives: .stole)
    ) { redis, key, ttl in
        try await redis.run("SETNX", key, "locked") == .integer(1) ? try await expireLater(redis, key, ttl) : nil
    }

    private static func expireLater(_ redis: RecipeConnection, _ key: String, _ ttl: String) async throws -> Hold {
        try await redis.betweenSteps()
        try await redis.run("PEXPIRE", key, ttl)
        return Hold { try await redis.run("DEL", key) }
    }

    /// Locks with SETNX and EXPIRE, and lets waiting clients check the TTL every millisecond and set it if it is
    /// missing. That repairs the lock of a client that died between the two commands, as long as a client waits. It
    /// does not help if the work outlives the TTL.
    static let setnxExpireRepair = Recipe(
        "setnx-expire-repair", "SETNX, then EXPIRE; waiting clients set it if it is missing; DEL", expected: dies(.held, outlives: .stole)
    ) { redis, key, ttl in
        let deadline = ContinuousClock.now + .milliseconds(100)
        repeat {
            if try await redis.run("SETNX", key, "locked") == .integer(1) { return try await expireLater(redis, key, ttl) }
            if try await redis.run("PTTL", key) == .integer(-1) { try await redis.run("PEXPIRE", key, ttl) }
            try await Task.sleep(for: .milliseconds(1))
        } while ContinuousClock.now < deadline
        return nil
    }

    /// Locks with one atomic SET, so the lock of a dead client expires. If the work outlives the TTL, DEL deletes the
    /// next holder's lock, and a third client can acquire it.
    static let setNXDel = Recipe("set-nx-del", "SET NX EX; DEL", expected: dies(.held, outlives: .stole)) { redis, key, ttl in
        guard try await redis.run("SET", key, "locked", "NX", "PX", ttl) == .status("OK") else { return nil }
        return Hold {
            try await redis.betweenSteps()
            try await redis.run("DEL", key)
        }
    }

    /// Compares a token with GET before it releases with DEL. If the TTL ends between the two, DEL deletes the next
    /// holder's lock.
    static let getThenDel = Recipe(
        "get-then-del", "SET NX EX with a token; GET and compare, then DEL", releasesInTwoSteps: true,
        expected: dies(.held, outlives: .stole)
    ) { redis, key, ttl in
        guard let token = try await redis.setNX(key, ttl) else { return nil }
        return Hold {
            guard try await redis.run("GET", key).text == token else { return }
            try await redis.betweenSteps()
            try await redis.run("DEL", key)
        }
    }

    /// Releases in a WATCH transaction, so it never deletes another client's lock, provided that clients do not share a
    /// connection: one client's EXEC would end another's WATCH. Breaks if the work outlives the TTL, or the server
    /// dies.
    static let watchMulti = Recipe(
        "watch-multi", "SET NX EX with a token; WATCH, GET and compare, MULTI, DEL, EXEC", releasesInTwoSteps: true,
        expected: dies(.held, outlives: .oversold)
    ) { redis, key, ttl in
        guard let token = try await redis.setNX(key, ttl) else { return nil }
        return Hold {
            try await redis.run("WATCH", key)
            guard try await redis.run("GET", key).text == token else {
                try await redis.run("UNWATCH")
                return
            }
            try await redis.betweenSteps()
            try await redis.run("MULTI")
            try await redis.run("DEL", key)
            // EXEC returns null and deletes nothing if the key has changed since WATCH.
            try await redis.run("EXEC")
        }
    }

    /// The best that one server can do: a script compares and deletes in one step. Never deletes another client's lock. Breaks if the work
    /// outlives the ttl, because nothing extends the lock or stops the late write. Nobody can lock while the server is down.
    static let setNXLua = Recipe(
        "set-nx-lua", "SET NX EX with a token; compare and DEL in a script", expected: dies(.held, outlives: .oversold),
        tryAcquire: setAndCompare)

    /// The `setNXLua` recipe on a primary with a replica. If the primary dies before the lock is replicated, the
    /// promoted replica grants the lock again. Also breaks if the work outlives the TTL.
    static let setNXLuaFailover = Recipe(
        "set-nx-lua-failover", "the same, with a replica that is promoted when the primary dies", on: .oneWithReplica,
        expected: [.clientDies: .held, .outlives: .oversold, .buyers: .held, .instanceDies: .held, .failsOver: .oversold],
        tryAcquire: setAndCompare)

    @Sendable private static func setAndCompare(_ redis: RecipeConnection, _ key: String, _ ttl: String) async throws -> Hold? {
        guard let token = try await redis.setNX(key, ttl) else { return nil }
        let script = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) else return 0 end"
        return Hold {
            try await redis.betweenSteps()
            try await redis.run("EVAL", script, "1", key, token)
        }
    }

    /// The expected verdicts of a single-server recipe. Every such recipe serves many buyers correctly and is
    /// unavailable without its server, so only the verdicts for a dying client and for slow work vary.
    private static func dies(_ dies: BaselineVerdict, outlives: BaselineVerdict) -> [BaselineFault: BaselineVerdict] {
        [.clientDies: dies, .outlives: outlives, .buyers: .held, .instanceDies: .unavailable]
    }

    /// This library on five servers, which none of the baseline faults breaks. Guarantees.md lists what does: above
    /// all, a majority of servers replaced by replicas that have not copied the lock.
    static let redlock = Recipe(
        name: "redlock", summary: "this library: a majority of five, lease renewal, quarantine, fencing tokens", deployment: .five,
        isRedlock: true, expected: Dictionary(uniqueKeysWithValues: BaselineFault.allCases.map { ($0, .held) })
    ) { urls, conduct in
        try redlockClient(RedlockConfiguration(nodes: urls), conduct)
    }

    /// This library on the servers of `setNXLuaFailover`. The promoted replica lacks the lock here too, but it grants
    /// nothing until every lease of the former primary is over.
    static let redlockFailover = Recipe(
        name: "redlock-failover", summary: "this library on one primary with a replica, with the setting failover",
        deployment: .oneWithReplica, isRedlock: true,
        expected: [.clientDies: .held, .outlives: .held, .buyers: .held, .instanceDies: .held, .failsOver: .held]
    ) { urls, conduct in
        var configuration = RedlockConfiguration(nodes: urls)
        // The stage's address changes for all clients at once.
        configuration.failover = .zero
        // The pause after a failover is a little longer than this.
        configuration.maxTTL = FailoverPlan.smallestMaxTTL
        return try redlockClient(configuration, conduct)
    }

    private static func redlockClient(_ configuration: RedlockConfiguration, _ conduct: Conduct) throws -> RecipeClient {
        // The library would warn of the faults that the stage causes on purpose.
        let redlock = try Redlock(configuration: configuration, logger: .silent)
        // Extend automatically, as `withLock` does, unless the scenario simulates a frozen process.
        let options = conduct.isFrozen ? LeaseOptions.manual : .extending
        return RecipeClient(
            acquire: { key, ttl, waiting in
                do {
                    let lease = try await redlock.acquire(key, ttl: min(ttl, configuration.maxTTL), waiting: waiting, options: options)
                    return Hold(fencingToken: lease.fencingToken, isValid: { lease.isValid }) {
                        try await conduct.betweenSteps()
                        await lease.release()
                    }
                } catch let error as RedlockError where error.code == .contended {
                    return nil
                }
            }, close: { await redlock.shutdown(grace: .zero) })
    }
}
