import NIOCore
import RedlockCore
package import RedlockNode

// What `redlock run` needs beyond the public API, because it has no log and explains every refusal.

extension Redlock {
    /// Acquires a lock as `tryAcquire` does, but throws `contended`, with what the nodes said, if the lock is taken.
    package func acquireWithoutWaiting(
        _ resource: String, _ mode: LockMode, ttl: Duration, options: LeaseOptions
    ) async throws(RedlockError) -> Lease {
        try await acquirer.acquireWithoutWaiting(try acquirer.request(resource, mode, ttl: ttl, options))
    }

    /// Calls `report`, on the client's thread, with each warning about a node that has connected, and with whether that
    /// node has evicted keys. No node is asked. A denial of the fencing floor is reported when it arrives.
    package func reportWarnings(to report: @escaping @Sendable (NodeEndpoint, NodeWarning, _ hasEvicted: Bool) -> Void) {
        runtime.coordinators[0].onLoop { state in
            for node in state.nodeGroup.nodes {
                for warning in node.serverWarnings { report(node.endpoint, warning, node.evictionRisk?.hasEvicted == true) }
            }
            state.nodeGroup.floorCheck.observe { report($0.node, $0.warning, false) }
        }
    }

    /// What is wrong with this client's settings: a server that is listed twice, or other clients that disagree.
    ///
    /// - Parameter mildest: the least serious kind of difference to report.
    package func settingsFaults(from mildest: SharedSettings.Difference.Kind) async -> [String] {
        let coordinator = runtime.coordinators[0]
        let configuration = runtime.configuration
        let faults = coordinator.eventLoop.flatSubmit { () -> EventLoopFuture<[String]> in
            let duplicates = coordinator.withState { $0.nodeGroup.duplicateNodes } ?? []
            guard let peers = coordinator.withState(\.nodeGroup.peers) else { return coordinator.eventLoop.makeSucceededFuture([]) }
            let promise = coordinator.eventLoop.makePromise(of: [String].self)
            peers.withClients { clients in
                let mismatch = SettingsMismatch(among: clients, from: configuration.sharedSettings, nodes: configuration.endpoints)
                guard let mismatch, mismatch.kind >= mildest else { return promise.succeed(duplicates) }
                promise.succeed(duplicates + [mismatch.description])
            }
            return promise.futureResult
        }
        return (try? await faults.get()) ?? []
    }

    /// What keeps a quorum from voting, if anything does; nil after a shutdown. No node is asked.
    package func currentIncident() async -> Incident? {
        let coordinator = runtime.coordinators[0]
        let reading = coordinator.eventLoop.submit { () -> Incident? in
            coordinator.withState { state in state.nodeGroup.health.incident(at: state.environment.now()) }
        }
        return try? await reading.get()
    }
}
