import RedisServers
import RedlockSimulation

/// Servers that die, restart or stand still.
extension FaultKind {
    static let kill = FaultKind("kill", "kills a node (SIGKILL) and restarts it without its data") { arena, random in
        let node = random.below(arena.nodes)
        await arena.fleet[node].kill()
        return Injection("killed, to come back empty", nodes: [node]) { try await arena.fleet[node].wipe() }
    }

    static let killDurable = FaultKind(
        "kill-durable", "kills a node that saves every write (appendfsync always) and restarts it with all its keys", needs: [.durability]
    ) { arena, random in
        let node = random.pick(arena.durableNodes)
        await arena.fleet[node].kill()
        return Injection("killed, to come back with its keys", nodes: [node]) { try await arena.fleet[node].restart() }
    }

    /// No lock can be granted. No client may believe that it has one, and everything must work afterwards.
    static let majority = FaultKind(
        "majority", "kills a majority of the nodes at once; they come back empty", emptiesMajority: true
    ) { arena, random in
        let nodes = arena.majority(&random)
        await concurrently(nodes) { await arena.fleet[$0].kill() }
        return Injection("killed, to come back empty", nodes: nodes) { try await arena.wipe(nodes) }
    }

    /// What an operator does for an update: one node after the other, a little too fast.
    static let rolling = FaultKind(
        "rolling", "restarts all nodes without their data, one after the other", span: 200...400, emptiesMajority: true
    ) { arena, random in
        let order = arena.someNodes(arena.nodes, &random)
        let pause = random.between(50, 600)
        let restarting = Task {
            for node in order where !Task.isCancelled {
                try await arena.fleet[node].wipe()
                try? await Task.sleep(for: .milliseconds(pause))
            }
        }
        return Injection("restarted empty one after the other, \(pause) ms apart", nodes: order) {
            restarting.cancel()
            try await restarting.value
        }
    }

    /// The node then answers everything that has arrived.
    static let pause = FaultKind("pause", "freezes a node (SIGSTOP) for less than a ttl", span: 10...90) { arena, random in
        freeze(1, of: arena, &random)
    }

    /// All locks of these nodes expire, and then they answer very old requests.
    static let pauseLong = FaultKind(
        "pause-long", "freezes a minority of the nodes (SIGSTOP) for longer than a ttl", span: 150...400
    ) { arena, random in
        freeze(arena.minority == 0 ? 0 : 1 + random.below(arena.minority), of: arena, &random)
    }

    private static func freeze(_ count: Int, of arena: ChaosCluster, _ random: inout PRNG) -> Injection {
        let nodes = arena.someNodes(count, &random)
        for node in nodes { arena.fleet[node].pause() }
        return Injection(nodes.isEmpty ? "no node can be spared" : "stopped", nodes: nodes) {
            for node in nodes { arena.fleet[node].resume() }
        }
    }
}
