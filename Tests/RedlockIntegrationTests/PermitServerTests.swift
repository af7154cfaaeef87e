import RedisServers
import Redlock
import TestSupport
import Testing

@Suite(.takesTurns, .timeLimit(.minutes(2))) struct PermitServerTests {
    @Test(arguments: [
        ["~*pool#?", "~redlock.admitted*"], ["~*", "-exists"], ["~*", "-zadd"], ["~*", "resetchannels"],
        ["~*pool#*", "~redlock.admitted*"], ["~*pool#?", "%R~*"],
    ])
    func `a user that may take permits needs no further rights to wait for them`(rules: [String]) async throws {
        try await withRedisFleet(1) { fleet in
            try await fleet[0].perform("ACL", "SETUSER", "locks", "on", ">secret", "&*", "+@all", rules[0], rules[1])
            let urls = ["redis://locks:secret@127.0.0.1:\(fleet[0].port)"]
            try await withRedlock(urls) { one in
                try await withRedlock(urls) { other in
                    try await withThrowingTaskGroup { group in
                        for redlock in [one, other, one, other, one, other] {
                            group.addTask {
                                // A call that is stuck at the turnstile outlasts the test.
                                try await redlock.semaphore("pool", permits: 2).withPermit(waiting: .seconds(600)) {
                                    try await Task.sleep(for: .milliseconds(50))
                                }
                            }
                        }
                        try await group.waitForAll()
                    }
                }
            }
        }
    }

    @Test func `a client's later call does not inherit the turnstile while another client waits`() async throws {
        try await withRedisFleet(1) { fleet in
            try await withRedlock(fleet.urls) { one in
                try await withRedlock(fleet.urls) { other in
                    func call(of redlock: Redlock) -> Task<UInt64, any Error> {
                        Task {
                            try await redlock.semaphore("pool", permits: 1).withPermit(waiting: .seconds(100)) { $0.lease.fencingToken }
                        }
                    }
                    let held = try await one.semaphore("pool", permits: 1).acquire()
                    let first = call(of: one)
                    try await eventually("a holder of the turnstile") { try await fleet.holders(of: "pool#turnstile-1") == 1 }
                    let second = call(of: other)
                    try await eventually("a queue") { try await fleet.holders(of: "redlock.line:pool#turnstile-1") == 1 }
                    // Clients know a node's clock only to within a round trip, which a stall can lengthen to a second.
                    try await Task.sleep(for: .milliseconds(1_500))
                    let third = call(of: one)
                    await held.release()
                    let tokens = try await [first.value, second.value, third.value]
                    #expect(tokens == tokens.sorted())
                }
            }
        }
    }

    @Test func `a lock whose release into a cooldown has reached only part of its quorum is not free`() async throws {
        try await withRedisFleet(3) { fleet in
            try await withRedlock(fleet.urls, { $0.holderName = "billing" }) { redlock in
                try await fleet[2].perform("SET", "ran", "another holder")
                let lease = try await redlock.acquire("ran", options: .extending(atLeast: .seconds(600)))
                let held = try await fleet[0].cli("GET", "ran")
                await lease.release()
                for node in 0...1 { try await eventually("the cooldown") { try await fleet[node].cli("GET", "ran") != held } }
                try await fleet[0].perform("SET", "ran", held)
                #expect(try await redlock.status(of: "ran") == .coolingDown(after: "billing"))
            }
        }
    }

    @Test func `reading who holds what changes nothing on the server`() async throws {
        try await withRedisFleet(1) { fleet in
            func changes() async throws -> Substring {
                let lines = try await fleet[0].cli("INFO", "persistence").split(whereSeparator: \.isNewline)
                return try #require(lines.first { $0.hasPrefix("rdb_changes_since_last_save") })
            }
            try await withRedlock(fleet.urls, { $0.holderName = "billing" }) { redlock in
                let pool = redlock.semaphore("pool", permits: 3)
                let permit = try await pool.acquire(ttl: .seconds(60), options: .manual)
                let reader = try await redlock.acquire("read", .shared, ttl: .seconds(60), options: .manual)
                try await redlock.withLock("ran", options: .extending(atLeast: .seconds(600))) {}
                try await fleet[0].perform("HSET", "foreign", "a", "b")
                let before = try await changes()
                var statuses: [Redlock.LockStatus] = []
                for name in [permit.lease.resource, "read", "ran", "foreign", "unused"] {
                    statuses.append(try await redlock.status(of: name))
                }
                #expect(statuses == [.held(by: "billing"), .shared, .coolingDown(after: "billing"), .held(by: nil), .free])
                #expect(try await pool.usage().inUse == 1)
                #expect(try await changes() == before)
                await permit.release()
                await reader.release()
            }
        }
    }
}
