import RedisServers
import RedlockHistory
import RedlockSimulation

/// Faults that operators cause: administrative commands, failovers and wrong clocks.
extension FaultKind {
    static let scriptFlush = FaultKind("script-flush", "SCRIPT FLUSH on all nodes, several times") { cluster, random in
        .repeating("SCRIPT FLUSH", every: 400, nodes: Array(0..<cluster.nodes)) {
            for server in cluster.fleet.servers { await server.operate("SCRIPT", "FLUSH") }
        }
    }

    static let kick = FaultKind("kick", "CLIENT KILL for every connection to some nodes, several times") { cluster, random in
        let nodes = cluster.someNodes(&random)
        return .repeating("CLIENT KILL", every: 300, nodes: nodes) {
            for node in nodes { await cluster.fleet[node].operate("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes") }
        }
    }

    static let deaf = FaultKind(
        "deaf", "repeatedly closes the connections that carry lock handover notifications from some nodes"
    ) { cluster, random in
        let nodes = cluster.someNodes(&random)
        return .repeating("second connections closed", every: random.between(20, 300), nodes: nodes) {
            for node in nodes { await cluster.fleet[node].operate("CLIENT", "KILL", "TYPE", "pubsub") }
        }
    }

    /// Memory is short only for moments, and in between the nodes would grant the locks that they have evicted.
    static let evict = FaultKind(
        "evict", "makes some nodes run out of memory and evict locks, again and again", needs: [.caches], emptiesMajority: true
    ) { cluster, random in
        let nodes = random.chance(2, in: 3) ? cluster.caches : [random.pick(cluster.caches)]
        let servers = nodes.map { cluster.fleet[$0] }
        return .repeating("out of memory, evicting", every: random.between(50, 300), nodes: nodes) {
            for maxmemory in ["1", ChaosCluster.cacheSize] {
                // The server evicts keys above the limit before it executes the next command.
                await concurrently(servers) { await $0.operate("CONFIG", "SET", "maxmemory", maxmemory) }
            }
        }
    }

    static let flushall = FaultKind(
        "flushall", "FLUSHALL on some nodes, which deletes locks and fencing counters", span: 10...50, emptiesMajority: true
    ) { cluster, random in
        let nodes = cluster.someNodes(&random)
        for node in nodes { await cluster.fleet[node].operate("FLUSHALL") }
        return Injection("FLUSHALL", nodes: nodes)
    }

    /// Fails a majority of the nodes over to lagging replicas. No server restarts, so the restart quarantine does not
    /// help.
    static let promote = FaultKind(
        "promote", "replaces a majority of the nodes by replicas that have not copied the newest locks",
        breaks: .replicaPromoted, needs: [.replicas], span: 100...200
    ) { cluster, random in
        let replicas = cluster.replicas
        let nodes = Array(replicas.indices)
        // The replicas stop replicating a moment before they take over.
        for replica in replicas { await replica.promote() }
        try? await Task.sleep(for: .milliseconds(random.between(50, 400)))
        for node in nodes { await cluster.divert(node, to: replicas[node].port) }
        return Injection("replaced by replicas", nodes: nodes) {
            try await concurrently(nodes) { node in
                let primary = cluster.fleet[node]
                // The old primary copies what it missed before it takes over again, except for the last moment.
                try await primary.copy(replicas[node])
                await primary.promote()
                // A former replica votes again only if it is admitted. Its admission marker may have been evicted or
                // flushed.
                try await primary.admit()
                await cluster.divert(node, to: primary.port)
                try await replicas[node].copy(primary)
            }
        }
    }

    /// Restarts some nodes with wrong clocks that stay within the assumptions. The drift allowance is 1 %, of which
    /// this fault uses up to 0.8 %. Fencing tokens survive an offset of 0.2 s even if counters are lost (A5). No clock
    /// is stepped, because a node's clock changes only with a restart.
    static let skew = FaultKind(
        "skew", "restarts some nodes without data, with clocks up to 0.2 s wrong and up to 0.8 % too fast or slow",
        needs: [.clocks], span: 600...1_000, emptiesMajority: true
    ) { cluster, random in
        let clocks = try cluster.clocks
        let nodes = cluster.someNodes(&random)
        let permille = random.between(4, 8) * (random.chance(2, in: 3) ? 1 : -1)
        for node in nodes { try clocks.set([node], milliseconds: random.between(-200, 200), permille: permille) }
        try await cluster.wipe(nodes)
        return Injection("clocks off, and running \(permille) ‰ fast", nodes: nodes) {
            try clocks.set(nodes)
            try await cluster.wipe(nodes)
        }
    }

    /// Tests the allowance for slewing with clocks that run 8 % fast. The nodes expire a lock of 2.5 s 185 ms early,
    /// while the drift allowance is only 27 ms. Half of the clients use their leases to the last moment, and each has
    /// another client waiting for its lock.
    static let fast = FaultKind(
        "fast", "restarts a majority of the nodes without data, with clocks that run 8 % too fast",
        needs: [.clocks], span: 1_000...1_200, emptiesMajority: true
    ) { cluster, random in
        let clocks = try cluster.clocks
        let nodes = cluster.majority(&random)
        try clocks.set(nodes, permille: 80)
        try await cluster.wipe(nodes)
        for client in 0..<cluster.clients { cluster.crew.tell(client % 2 == 0 ? .cling : .pounce, client) }
        return Injection("clocks running 8 % fast, clients holding to the end", nodes: nodes) {
            cluster.crew.tell(.work)
            try clocks.set(nodes)
            try await cluster.wipe(nodes)
        }
    }

    static let step = FaultKind(
        "step", "sets the wall clocks of some running nodes forward or back by a few TTLs", breaks: .clockStep, needs: [.clocks]
    ) { cluster, random in
        let clocks = try cluster.clocks
        let nodes = cluster.someNodes(&random)
        let step = random.between(1, 4) * (random.chance(2, in: 3) ? 1 : -1)
        try clocks.set(nodes, milliseconds: step * 1_000)
        return Injection("clocks stepped by \(step) s", nodes: nodes) { try clocks.set(nodes) }
    }
}
