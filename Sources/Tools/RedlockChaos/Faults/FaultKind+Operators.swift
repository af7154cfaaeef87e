import RedisServers
import RedlockHistory
import RedlockSimulation

/// What people do to servers, and to their clocks.
extension FaultKind {
    static let scriptFlush = FaultKind("script-flush", "SCRIPT FLUSH on all nodes, several times") { arena, random in
        .repeating("SCRIPT FLUSH", every: 400, nodes: Array(0..<arena.nodes)) {
            for server in arena.fleet.servers { await server.operate("SCRIPT", "FLUSH") }
        }
    }

    static let kick = FaultKind("kick", "CLIENT KILL for every connection to some nodes, several times") { arena, random in
        let nodes = arena.someNodes(&random)
        return .repeating("CLIENT KILL", every: 300, nodes: nodes) {
            for node in nodes { await arena.fleet[node].operate("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes") }
        }
    }

    static let deaf = FaultKind(
        "deaf", "closes the connections on which some nodes tell clients that they have a lock, several times"
    ) { arena, random in
        let nodes = arena.someNodes(&random)
        return .repeating("second connections closed", every: random.between(20, 300), nodes: nodes) {
            for node in nodes { await arena.fleet[node].operate("CLIENT", "KILL", "TYPE", "pubsub") }
        }
    }

    /// Nodes that are set up as a cache. Their memory is short only for moments, and in between they grant locks that they have evicted.
    static let evict = FaultKind(
        "evict", "makes some nodes run out of memory and evict locks (allkeys-lru), again and again", breaks: .foreignDelete
    ) { arena, random in
        let nodes = arena.someNodes(&random)
        let servers = nodes.map { arena.fleet[$0] }
        for server in servers { await server.operate("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") }
        let squeezing = Injection.repeating("out of memory, evicting", every: random.between(50, 300), nodes: nodes) {
            for maxmemory in ["1", "0"] {
                // What is too much is dropped before the next command.
                await concurrently(servers) { await $0.operate("CONFIG", "SET", "maxmemory", maxmemory) }
            }
        }
        return Injection(squeezing.what, nodes: nodes) {
            try await squeezing.undo()
            for server in servers { await server.operate("CONFIG", "SET", "maxmemory-policy", "noeviction") }
        }
    }

    static let flushall = FaultKind(
        "flushall", "FLUSHALL on some nodes, which deletes locks and fencing counters", breaks: .foreignDelete, span: 10...50
    ) { arena, random in
        let nodes = arena.someNodes(&random)
        for node in nodes { await arena.fleet[node].operate("FLUSHALL") }
        return Injection("FLUSHALL", nodes: nodes)
    }

    /// No server restarts, so the quarantine does not help.
    static let promote = FaultKind(
        "promote", "replaces a majority of the nodes by replicas that have not copied the newest locks",
        breaks: .replicaPromoted, needs: [.replicas], span: 100...200
    ) { arena, random in
        let replicas = arena.replicas
        let nodes = Array(replicas.indices)
        // The replicas stop to listen a moment before they take over.
        for replica in replicas { await replica.promote() }
        try? await Task.sleep(for: .milliseconds(random.between(50, 400)))
        for node in nodes { await arena.divert(node, to: replicas[node].port) }
        return Injection("replaced by replicas", nodes: nodes) {
            try await concurrently(nodes) { node in
                let primary = arena.fleet[node]
                // The old primary copies what it missed before it takes over again, except for the last moment.
                try await primary.copy(replicas[node])
                await primary.promote()
                // A node that was a replica votes again only if somebody says so. The mark of that may have been evicted or flushed before.
                try await primary.admit()
                await arena.divert(node, to: primary.port)
                try await replicas[node].copy(primary)
            }
        }
    }

    /// Leases allow for a drift of 1 %, and this uses up to 0.8 %. Fencing tokens survive a difference of 0.2 s even if counters are
    /// lost (A5). A clock never jumps: a node gets another one only when it restarts empty.
    static let skew = FaultKind(
        "skew", "restarts some nodes without data, with clocks up to 0.2 s wrong and up to 0.8 % too fast or slow",
        needs: [.clocks], span: 600...1_000, emptiesMajority: true
    ) { arena, random in
        let clocks = try arena.clocks
        let nodes = arena.someNodes(&random)
        let permille = random.between(4, 8) * (random.chance(2, in: 3) ? 1 : -1)
        for node in nodes { try clocks.set([node], milliseconds: random.between(-200, 200), permille: permille) }
        try await arena.wipe(nodes)
        return Injection("clocks off, and running \(permille) ‰ fast", nodes: nodes) {
            try clocks.set(nodes)
            try await arena.wipe(nodes)
        }
    }

    /// Half of the clients use their leases to the last moment, and each has another client that waits for it. These nodes end a lock of 2.5 s
    /// 185 ms early. The allowance for drift is only 27 ms, so this needs the one for slewing.
    static let fast = FaultKind(
        "fast", "restarts a majority of the nodes without data, with clocks that run 8 % too fast",
        needs: [.clocks], span: 1_000...1_200, emptiesMajority: true
    ) { arena, random in
        let clocks = try arena.clocks
        let nodes = arena.majority(&random)
        try clocks.set(nodes, permille: 80)
        try await arena.wipe(nodes)
        for client in 0..<arena.clients { arena.crew.tell(client % 2 == 0 ? .cling : .pounce, client) }
        return Injection("clocks running 8 % fast, clients holding to the end", nodes: nodes) {
            arena.crew.tell(.work)
            try clocks.set(nodes)
            try await arena.wipe(nodes)
        }
    }

    static let step = FaultKind(
        "step", "sets the wall clocks of some running nodes forward or back by a few ttls", breaks: .clockStep, needs: [.clocks]
    ) { arena, random in
        let clocks = try arena.clocks
        let nodes = arena.someNodes(&random)
        let step = random.between(1, 4) * (random.chance(2, in: 3) ? 1 : -1)
        try clocks.set(nodes, milliseconds: step * 1_000)
        return Injection("clocks stepped by \(step) s", nodes: nodes) { try clocks.set(nodes) }
    }
}
