import FaultyLinks
import RedisServers
import RedlockSimulation

/// Faults that kill or pause client processes, or make them flood the nodes.
extension FaultKind {
    static let clientKill = FaultKind(
        "client-kill", "kills some client processes (SIGKILL) and starts others in their place"
    ) { cluster, random in
        let clients = cluster.someClients(1 + random.below(max(cluster.clients / 2, 1)), &random)
        for client in clients { await cluster.processes.kill(client) }
        return Injection("killed", clients: clients) { for client in clients { try await cluster.processes.start(client) } }
    }

    static let clientPause = FaultKind(
        "client-pause", "suspends some client processes (SIGSTOP) until their leases have expired", span: 120...300
    ) { cluster, random in
        let clients = cluster.someClients(1 + random.below(max(cluster.clients / 2, 1)), &random)
        for client in clients { cluster.processes.pause(client) }
        return Injection("stopped", clients: clients) { for client in clients { cluster.processes.resume(client) } }
    }

    /// Kills a client that is in a wait queue. The clients queued behind it must not be affected.
    static let waiterKill = FaultKind("waiter-kill", "kills a client process in a lock's wait queue (SIGKILL)") { cluster, random in
        let crew = cluster.crew
        var waiter: Int?
        _ = await eventually(within: .seconds(2)) {
            guard let client = await cluster.queuedClients().last else { return false }
            // The client may have got the lock in the meantime. Pause it, so that a second check stays true.
            crew.pause(client)
            if await cluster.queuedClients().contains(client) { waiter = client } else { crew.resume(client) }
            return waiter != nil
        }
        guard let waiter else { return .miss("nobody stood in line") }
        await crew.kill(waiter)
        return Injection("killed in line", clients: [waiter]) { try await crew.start(waiter) }
    }

    /// Kills a client to which the nodes have just handed a lock over. Nobody can release that lock, so it stays taken
    /// for its TTL.
    static let handoverKill = FaultKind(
        "heir-kill", "kills a client process just when nodes hand it a lock", needs: [.unencryptedLinks]
    ) { cluster, random in
        let crew = cluster.crew
        // Drop all handover notifications until the client is dead.
        let silence = await cluster.worsen(LinkCondition(losesMessages: true), "", nodes: Array(0..<cluster.nodes))
        let before = (0..<cluster.clients).map { cluster.proxy.lostMessages(of: $0) }
        var recipient: Int?
        _ = await eventually(within: .seconds(2), every: .milliseconds(1)) {
            recipient = before.indices.first { cluster.proxy.lostMessages(of: $0) > before[$0] }
            return recipient != nil
        }
        if let recipient { await crew.kill(recipient) }
        try await silence.undo()
        guard let recipient else { return .miss("no lock was handed over") }
        return Injection("killed as it got a lock", clients: [recipient]) { try await crew.start(recipient) }
    }

    static let flood = FaultKind("flood", "makes half of the clients request locks as fast as they can") { cluster, random in
        let clients = cluster.someClients(max(cluster.clients / 2, 1), &random)
        for client in clients { cluster.crew.tell(.flood, client) }
        return Injection("flooding the nodes", clients: clients) { for client in clients { cluster.crew.tell(.work, client) } }
    }
}
