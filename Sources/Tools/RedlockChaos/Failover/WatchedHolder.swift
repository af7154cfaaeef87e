import Redlock

/// A client in the harness's own process that holds one lock through a fault, with the longest ttl.
struct WatchedHolder {
    private static let acquireTimeout = Duration.seconds(60)

    let lease: Lease
    private let redlock: Redlock

    /// Takes a lock over the prober's links, which no partition cuts.
    init(of resource: String, on node: some FailoverNode, in plan: RunPlan) async throws {
        var configuration = RedlockConfiguration(nodes: [node.url(for: plan.prober)])
        configuration.keyPrefix = FailoverPlan.keyPrefix
        configuration.connection.clientName = "chaos-holder"
        configuration.maxTTL = plan.maxTTL
        redlock = try Redlock(configuration: configuration, logger: .silent)
        lease = try await redlock.acquire(resource, ttl: plan.maxTTL, waiting: Self.acquireTimeout, options: .extending)
    }

    /// Releases the lock, and returns whether it was held until now.
    @discardableResult func end() async -> Bool {
        let isKept = (try? await lease.extend()) != nil
        await lease.release()
        await redlock.shutdown(grace: .zero)
        return isKept
    }
}
