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

    /// Releases the lock, and returns why it was lost; nil if it was held until now.
    @discardableResult func end() async -> RedlockError? {
        let loss = await proveLease()
        await lease.release()
        await redlock.shutdown(grace: .zero)
        return loss
    }

    /// Extends the lease, which a valid one may fail to do at first. It cannot fail for longer than it is valid.
    private func proveLease() async -> RedlockError? {
        while true {
            do {
                try await lease.extend()
                return nil
            } catch {
                guard error.code == .unreachable || error.code == .contended, !Task.isCancelled else { return error }
                try? await Task.sleep(for: .milliseconds(20))
            }
        }
    }
}
