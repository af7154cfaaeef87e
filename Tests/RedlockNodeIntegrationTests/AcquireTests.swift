import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// The effects of an acquire on a real server, as redis-cli sees them.
@Suite("Acquire", .takesTurns, .timeLimit(.minutes(2)))
struct AcquireTests {
    @Test("a free key is taken: it has the token for the ttl, and no counter is stored")
    func plainFree() async throws {
        try await withServerAndNode { server, node async throws in
            let token = LockToken.random()
            #expect(try await node.ask(.acquire("größe/🔒 1", token, ttl: .seconds(30))) == .granted())
            #expect(try await server.cli("GET", "größe/🔒 1") == token.wireForm)
            let left = try await server.milliseconds("PTTL", "größe/🔒 1")
            #expect(left > 0 && left <= 30_000)
            #expect(try await server.cli("DBSIZE") == "1")
        }
    }

    @Test("a held key is refused to others, to its own token too, and is left as it is")
    func plainHeld() async throws {
        try await withServerAndNode { server, node async throws in
            let holder = LockToken.random()
            #expect(try await node.ask(.acquire("k", holder, ttl: .seconds(30))) == .granted())
            #expect(try await node.ask(.acquire("k", .random(), ttl: .seconds(90))) == .refused)
            #expect(try await node.ask(.acquire("k", holder, ttl: .seconds(90))) == .refused)
            #expect(try await server.cli("GET", "k") == holder.wireForm)
            #expect(try await server.milliseconds("PTTL", "k") <= 30_000)
        }
    }

    @Test("a key of another type is refused and left alone, with fencing and without")
    func otherType() async throws {
        try await withServerAndNode { server, node async throws in
            try await server.perform("RPUSH", "k", "theirs")
            #expect(try await node.ask(.acquire("k", .random())) == .refused)
            #expect(try await node.ask(.fencedAcquire("k", .random())) == .refused)
            #expect(try await server.cli("LRANGE", "k", "0", "-1") == "theirs")
            #expect(try await server.cli("DBSIZE") == "1")
        }
    }

    @Test(
        "a fenced acquire stores the counter it proposes, in digits, for ten minutes", arguments: [CommandBatch.ScriptForm.digest, .source])
    func fencedFree(form: CommandBatch.ScriptForm) async throws {
        try await withServerAndNode { server, node async throws in
            let token = LockToken.random()
            var request = TestNode.Request.fencedAcquire("k", token, ttl: .seconds(30))
            request.form = form
            let fence = try await node.fence(request)
            #expect(try await server.cli("GET", "k") == token.wireForm)
            #expect(try await server.milliseconds("PTTL", "k") <= 30_000)
            // Lua on its own would write 1.7637e+15.
            #expect(try await server.cli("GET", "redlock.fence:k") == "\(fence)")
            let left = try await server.milliseconds("PTTL", "redlock.fence:k")
            #expect(left > 500_000 && left <= 607_000)
        }
    }

    @Test("a held key is refused with fencing too, and neither key changes; the node says for how long")
    func fencedHeld() async throws {
        try await withServerAndNode { server, node async throws in
            let holder = LockToken.random()
            let fence = try await node.fence(.fencedAcquire("k", holder, ttl: .seconds(30)))
            #expect(try await node.ask(.fencedAcquire("k", .random(), ttl: .seconds(90), hint: .max)) == .refused)
            #expect(try await server.cli("GET", "k") == holder.wireForm)
            #expect(try await server.cli("GET", "redlock.fence:k") == "\(fence)")
            let answer = try #require(
                Int64(
                    try await server.cli(
                        "EVALSHA", LockScripts.acquire.digest, "2", "k", "redlock.fence:k", "other", "1000", "0", "")))
            #expect(answer <= -1 && answer >= -30_001)
            try await server.perform("PERSIST", "k")
            #expect(try await node.ask(.fencedAcquire("k", .random())) == .refused)
        }
    }

    @Test("a key with the same token belongs to another client, such as a copy of this virtual machine")
    func fencedTwice() async throws {
        try await withServerAndNode { server, node async throws in
            let token = LockToken.random()
            let fence = try await node.fence(.fencedAcquire("k", token, ttl: .seconds(30)))
            #expect(try await node.ask(.fencedAcquire("k", token, ttl: .seconds(90), hint: .max)) == .refused)
            #expect(try await server.milliseconds("PTTL", "k") <= 30_000)
            #expect(try await server.cli("GET", "redlock.fence:k") == "\(fence)")
        }
    }

    @Test("a counter that Lua cannot increase exactly is an error, and nothing is stored")
    func counterTooLarge() async throws {
        try await withServerAndNode { server, node async throws in
            try await server.perform("SET", "redlock.fence:last", "9007199254740990")
            #expect(try await node.fence(.fencedAcquire("last", .random())) == 9_007_199_254_740_991)
            // Nanoseconds since 1970, and what Lua reads as numbers, too.
            for counter in ["9007199254740991", "1763700000123456789", "inf", "nan"] {
                try await server.perform("SET", "redlock.fence:k", counter)
                #expect(try await node.ask(.fencedAcquire("k", .random())) == .failed, "\(counter)")
                #expect(try await node.fault?.detail.contains("2^53") == true)
                #expect(try await server.cli("EXISTS", "k") == "0")
                #expect(try await server.cli("GET", "redlock.fence:k") == counter)
            }
        }
    }

    @Test("proposals rise strictly, whatever the hints, and also when the key expired instead of being released")
    func strictlyRising() async throws {
        try await withServerAndNode { server, node async throws in
            var last: UInt64 = 0
            for hint in [Int64.max, 0, .min, 0, .max, 1_763_700_000_123_456, 0, 0, .max, -1] {
                let token = LockToken.random()
                let fence = try await node.fence(.fencedAcquire("k", token, hint: hint))
                #expect(fence > last, "hint \(hint)")
                last = fence
                if hint == 0 {
                    try await server.perform("DEL", "k")
                } else {
                    #expect(try await node.ask(.release("k", token)) == .granted())
                }
            }
        }
    }

    @Test("a counter that is ahead of every clock goes on by one, and lives until the clock has caught up")
    func counterAhead() async throws {
        try await withServerAndNode { server, node async throws in
            let ahead = try await server.microseconds() + 3_600_000_000
            try await server.perform("SET", "redlock.fence:k", "\(ahead)")
            let fence = try await node.fence(.fencedAcquire("k", .random(), hint: .max))
            #expect(fence == UInt64(ahead + 1))
            #expect(try await server.cli("GET", "redlock.fence:k") == "\(ahead + 1)")
            #expect(try await server.milliseconds("PTTL", "redlock.fence:k") > 3_600_000)
        }
    }

    @Test("a plausible hint gives way to a higher counter or floor", arguments: ["redlock.fence:k", "redlock.fence:redlock.floor"])
    func plausibleHintIsTooLow(key: String) async throws {
        try await withServerAndNode { server, node async throws in
            let hint = try await server.microseconds() + 987_654
            try await server.perform("SET", key, "\(hint + 60_000_000)")
            #expect(try await node.fence(.fencedAcquire("k", .random(), hint: hint)) == UInt64(hint + 60_000_001))
        }
    }

    @Test("a hint counts as it is within a second of the server's clock, and is clamped to that beyond")
    func clamp() async throws {
        try await withServerAndNode { server, node async throws in
            let hint = try await server.microseconds() + 987_654
            // This hint stays within a second of the server's clock for almost two seconds.
            #expect(try await node.fence(.fencedAcquire("exact", .random(), hint: hint)) == UInt64(hint))
            #expect(try await (500_000...607_000).contains(server.milliseconds("PTTL", "redlock.fence:exact")))
            for (key, hint, offset) in [("low", Int64.min, Int64(-1_000_000)), ("zero", 0, -1_000_000), ("high", .max, 1_000_000)] {
                let before = try await server.microseconds()
                let fence = Int64(try await node.fence(.fencedAcquire(key, .random(), hint: hint)))
                let after = try await server.microseconds()
                #expect(fence >= before + offset && fence <= after + offset, "\(key)")
            }
        }
    }

    @Test("a counter that is not a number counts as absent, and one of another type fails the request")
    func strangeCounter() async throws {
        try await withServerAndNode { server, node async throws in
            try await server.perform("SET", "redlock.fence:a", "not a number")
            #expect(try await node.fence(.fencedAcquire("a", .random())) > 1_000_000_000_000_000)
            try await server.perform("RPUSH", "redlock.fence:b", "theirs")
            #expect(try await node.ask(.fencedAcquire("b", .random())) == .failed, "no other client has the lock")
            // Everything is checked before the first write, so nothing of ours is stored.
            #expect(try await server.cli("EXISTS", "b") == "0")
        }
    }
}
