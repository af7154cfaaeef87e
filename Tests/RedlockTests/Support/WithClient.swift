import Redlock
import RedlockTesting

/// Runs `body` with nodes inside the process and a client for them, and shuts the client down.
@discardableResult
func withClient<Value: Sendable>(
    nodes: Int = 3, _ configure: (inout RedlockConfiguration) -> Void = { _ in },
    _ body: (TestFleet, Redlock) async throws -> Value
) async throws -> Value {
    let fleet = try await TestFleet(nodes: nodes)
    return try await withClient(of: fleet, configure) { try await body(fleet, $0) }
}

/// Runs `body` with a client for existing nodes: all of them, or those that `configure` names.
@discardableResult
func withClient<Value: Sendable>(
    of fleet: TestFleet, _ configure: (inout RedlockConfiguration) -> Void = { _ in }, _ body: (Redlock) async throws -> Value
) async throws -> Value {
    var configuration = fleet.configuration
    configure(&configuration)
    let redlock = try Redlock(configuration: configuration)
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
func spread(_ lease: Lease, in fleet: TestFleet) async throws {
    while await fleet.nodes(holding: lease.resource) < fleet.urls.count {
        try await lease.extend()
        try await Task.sleep(for: .milliseconds(1))
    }
}
