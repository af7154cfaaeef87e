import RedisServers
import RedlockSimulation

/// Faults that kill, restart or pause servers.
extension FaultKind {
    static let kill = FaultKind("kill", "kills a node (SIGKILL) and restarts it without its data") { cluster, random in
        let node = random.below(cluster.nodes)
        await cluster.fleet[node].kill()
        return Injection("killed, to come back empty", nodes: [node]) { try await cluster.fleet[node].wipe() }
    }

    static let killDurable = FaultKind(
        "kill-durable", "kills a node that saves every write (appendfsync always) and restarts it with all its keys", needs: [.durability]
    ) { cluster, random in
        let node = random.pick(cluster.durableNodes)
        await cluster.fleet[node].kill()
        return Injection("killed, to come back with its keys", nodes: [node]) { try await cluster.fleet[node].restart() }
    }

    /// Kills a majority of the nodes. No client may acquire a lock during the outage, and locking must recover
    /// afterwards.
    static let majority = FaultKind(
        "majority", "kills a majority of the nodes simultaneously; they come back empty", emptiesMajority: true
    ) { cluster, random in
        let nodes = cluster.majority(&random)
        await concurrently(nodes) { await cluster.fleet[$0].kill() }
        return Injection("killed, to come back empty", nodes: nodes) { try await cluster.wipe(nodes) }
    }

    /// A rolling restart, as for an upgrade, that does not wait for each node's quarantine to end.
    static let rolling = FaultKind(
        "rolling", "restarts all nodes without their data, one after the other", span: 200...400, emptiesMajority: true
    ) { cluster, random in
        let order = cluster.someNodes(cluster.nodes, &random)
        let pause = random.between(50, 600)
        let restarting = Task {
            for node in order where !Task.isCancelled {
                try await cluster.fleet[node].wipe()
                try? await Task.sleep(for: .milliseconds(pause))
            }
        }
        return Injection("restarted empty one after the other, \(pause) ms apart", nodes: order) {
            restarting.cancel()
            try await restarting.value
        }
    }

    /// Pauses one node for less than a TTL. On resuming, the node answers all requests that arrived in the meantime.
    static let pause = FaultKind("pause", "suspends a node (SIGSTOP) for less than a TTL", span: 10...90) { cluster, random in
        freeze(1, of: cluster, &random)
    }

    /// Pauses a minority of the nodes for longer than a TTL, so that their keys expire and they then execute stale
    /// requests.
    static let pauseLong = FaultKind(
        "pause-long", "suspends a minority of the nodes (SIGSTOP) for longer than a TTL", span: 150...400
    ) { cluster, random in
        freeze(cluster.minority == 0 ? 0 : 1 + random.below(cluster.minority), of: cluster, &random)
    }

    private static func freeze(_ count: Int, of cluster: ChaosCluster, _ random: inout PRNG) -> Injection {
        guard count > 0 else { return .miss("no node can be spared") }
        let nodes = cluster.someNodes(count, &random)
        for node in nodes { cluster.fleet[node].pause() }
        return Injection("stopped", nodes: nodes) {
            for node in nodes { cluster.fleet[node].resume() }
        }
    }
}
