import RedisServers
import Redlock
import TestSupport
import Testing

/// The client reads a server's count of evicted keys with its extensions, to explain a lost lock.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct EvictionReadingTests {
    @Test(arguments: [(policy: "volatile-lru", mayEvict: true), (policy: "noeviction", mayEvict: false)])
    func `many extensions share one reading, and only a server that may evict is asked`(policy: String, mayEvict: Bool) async throws {
        // The slow log records every command with its arguments.
        let settings = ["maxmemory 100mb", "maxmemory-policy \(policy)", "slowlog-log-slower-than 0", "slowlog-max-len 10000"]
        try await withRedisServer(.init(extra: settings)) { server in
            try await withRedlock([server.url], { $0.attemptTimeout = .seconds(10) }) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
                let elapsed = try await ContinuousClock().measure {
                    for _ in 0..<100 { try await lease.extend() }
                }
                let readings = try await server.cli("SLOWLOG", "GET", "10000").split(separator: "\n").count { $0 == "stats" }
                let allowed = mayEvict ? 1...(1 + Int(elapsed / .milliseconds(250))) : 0...0
                #expect(allowed.contains(readings), "\(readings) readings in \(elapsed)")
                await lease.release()
            }
        }
    }
}
