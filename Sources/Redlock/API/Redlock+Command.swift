import NIOCore
import RedlockCore
package import RedlockNode

// What `redlock run` needs beyond the public API, because it has no log and explains every refusal.

extension Redlock {
    /// Acquires a lock as `tryAcquire` does, but throws `contended`, with what the nodes said, if the lock is taken.
    package func acquireWithoutWaiting(
        _ resource: String, _ mode: LockMode, ttl: Duration, options: LeaseOptions
    ) async throws(RedlockError) -> Lease {
        try await acquireWithoutWaiting(try request(resource, mode, ttl: ttl, options))
    }

    /// Calls `report`, on the client's thread, with each warning about a node that has connected, and with whether that
    /// node has evicted keys. No node is asked.
    package func reportWarnings(to report: @escaping @Sendable (NodeEndpoint, NodeWarning, _ hasEvicted: Bool) -> Void) {
        coordinators[0].onLoop { state in
            for node in state.nodeGroup.nodes {
                for warning in node.serverWarnings { report(node.endpoint, warning, node.evictionRisk?.hasEvicted == true) }
            }
        }
    }

    /// The delays of the nodes that vote, or will by waiting alone. No node is asked.
    package func votingDelays() async -> [VotingDelay] {
        let coordinator = coordinators[0]
        let reading = coordinator.eventLoop.submit { () -> [VotingDelay] in
            let delays = coordinator.withState { state -> [VotingDelay] in
                let now = state.environment.now()
                return state.nodeGroup.health.nodes(where: \.serves, at: now).compactMap { $0.votingDelay(at: now) }
            }
            return delays ?? []
        }
        return (try? await reading.get()) ?? []
    }
}
