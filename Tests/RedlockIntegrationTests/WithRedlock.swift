import Logging
import RedisServers
import Redlock
import TestSupport
import Testing

extension RedlockConfiguration {
    /// Settings whose timeouts outlast a stall of the test's process. An attempt gets at most half of its TTL, so a call that cannot
    /// retry also needs a TTL of several seconds.
    ///
    /// The quarantine is off unless a test is about it, because the servers have just started.
    static func test(_ urls: [String]) -> RedlockConfiguration {
        var configuration = RedlockConfiguration(nodes: urls)
        configuration.quarantinesRestartedNodes = false
        configuration.attemptTimeout = .seconds(4)
        configuration.connection.timeout = .seconds(4)
        return configuration
    }
}

/// Runs `body` with a client for `urls`, and shuts it down.
@discardableResult
func withRedlock<Value: Sendable>(
    _ urls: [String], _ configure: (inout RedlockConfiguration) -> Void = { _ in },
    _ body: (Redlock) async throws -> Value
) async throws -> Value {
    var configuration = RedlockConfiguration.test(urls)
    configure(&configuration)
    // Without this, nodes would cause many correct warnings.
    let redlock = try Redlock(configuration: configuration, logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
    do {
        let value = try await body(redlock)
        await redlock.shutdown()
        return value
    } catch {
        await redlock.shutdown()
        throw error
    }
}

/// Waits until every node has the lock. A node that connected too late would grant it to the next client instead of
/// queueing that client.
func spread(_ lease: Lease, as key: String? = nil, in fleet: RedisFleet) async throws {
    try await eventually("the lock is at all nodes") {
        try await lease.extend()
        return try await fleet.holders(of: key ?? lease.resource) == fleet.servers.count
    }
}

extension RedisFleet {
    /// How many of the servers that are up have the key.
    func holders(of key: String, among indices: [Int]? = nil) async throws -> Int {
        var count = 0
        for index in indices ?? Array(servers.indices) where try await servers[index].cli("EXISTS", key) == "1" { count += 1 }
        return count
    }
}
