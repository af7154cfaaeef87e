import RedisServers
import Redlock
import TestSupport
import Testing

/// Real servers that die, freeze and forget. `OutageTests` and `QuarantineTests` have the same with nodes in the process, and what callers are
/// told.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct FailoverTests {
    @Test func `with one node of five dead and another frozen, locks are taken, and nothing stays of them`() async throws {
        try await withRedisFleet(5) { fleet in
            await fleet[0].kill()
            fleet[1].pause()
            try await withRedlock(fleet.urls) { redlock in
                for _ in 0..<20 { try await redlock.withLock("r", ttl: .seconds(10)) { #expect($0.isValid) } }
                fleet[1].resume()
                fleet[4].pause()
                for _ in 0..<20 { try await redlock.withLock("r", ttl: .seconds(10), waiting: .seconds(50)) { #expect($0.isValid) } }
                fleet[4].resume()
                try await eventually("late requests are undone by the releases behind them") {
                    try await fleet.holders(of: "r", among: [1, 2, 3, 4]) == 0
                }
            }
        }
    }

    @Test func `a majority that restarts empty gives the lock to nobody before the holder's lease is over`() async throws {
        try await withRedisFleet(3) { fleet in
            func change(_ configuration: inout RedlockConfiguration) {
                configuration.quarantinesRestartedNodes = true
                configuration.maxTTL = .seconds(3)
            }
            try await withRedlock(fleet.urls, change) { mine in
                try await withRedlock(fleet.urls, change) { theirs in
                    let lease = try await mine.acquire("r", ttl: .seconds(3), waiting: .seconds(50), options: .extending)
                    for server in fleet.servers.prefix(2) { try await server.wipe() }
                    let next = try await theirs.acquire("r", ttl: .seconds(1), waiting: .seconds(60), options: .manual)
                    #expect(!lease.isValid && next.fencingToken > lease.fencingToken)
                    await next.release()
                }
            }
        }
    }
}
