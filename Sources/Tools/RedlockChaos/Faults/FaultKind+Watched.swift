import CommandOutput
import FaultyLinks
import RedisServers
import Redlock
import RedlockHistory
import RedlockSimulation

/// Faults during which the harness itself holds a lock that another client wants. The holder must keep the lock, or be
/// notified of its loss.
extension FaultKind {
    static let restartEach = FaultKind(
        "restart-each", "restarts each node without data, once the previous node votes again; every holder must keep its lock",
        isWatched: true
    ) { cluster, random in
        let order = cluster.someNodes(cluster.nodes, &random)
        try await cluster.keepLocks(while: "one node after the other restarted") {
            for node in order {
                try await cluster.fleet[node].wipe()
                try await Task.sleep(for: .seconds(cluster.plan.quarantineSeconds))
            }
        }
        return Injection("restarted empty one after the other, each when the last one voted again", nodes: order)
    }

    static let freezeEach = FaultKind(
        "freeze-each", "suspends each node in turn for longer than a TTL; every holder must keep its lock", isWatched: true
    ) { cluster, random in
        let order = cluster.someNodes(cluster.nodes, &random)
        try await cluster.keepLocks(while: "one node after the other stood still") {
            for node in order {
                cluster.fleet[node].pause()
                defer { cluster.fleet[node].resume() }
                try await Task.sleep(for: cluster.plan.ttl * 1.5)
                cluster.fleet[node].resume()
                // The holder must restore its key on the resumed node within this time.
                try await Task.sleep(for: .seconds(1))
            }
        }
        return Injection("stood still one after the other, each for longer than a ttl", nodes: order)
    }

    static let keyDeleted = FaultKind(
        "key-deleted", "deletes a lock that is held, lets another client use it, and expects the holder to be told",
        breaks: .foreignDelete, isWatched: true
    ) { cluster, random in
        let all = Array(0..<cluster.nodes)
        let majority = cluster.majority(&random)
        try await cluster.expectLossTold(after: "DEL on all nodes") { key in
            for node in all { await cluster.fleet[node].operate("DEL", key) }
        }
        try await cluster.expectLossTold(after: "DEL on a majority") { key in
            for node in majority { await cluster.fleet[node].operate("DEL", key) }
        }
        return Injection("a lock deleted with DEL on all nodes, and then on a majority", nodes: majority)
    }

    /// Restarts a majority while the holder is partitioned from the nodes, so that only the quarantine protects the
    /// lock. A connected holder would restore its key on each restarted node at once.
    static let restartUnseen = FaultKind(
        "restart-unseen", "restarts a majority without data while a holder is partitioned; no other client may acquire its lock",
        emptiesMajority: true, isWatched: true
    ) { cluster, random in
        let nodes = cluster.majority(&random)
        try await cluster.expectOneHolder(after: "a majority restarted, unseen by the holder") { links in
            for link in links { await link.begin(0, LinkCondition(holdsRequests: true, holdsReplies: true)) }
            try await cluster.wipe(nodes)
        }
        return Injection("restarted empty while a holder was partitioned", nodes: nodes)
    }

    static let clockJump = FaultKind(
        "clock-jump", "advances a majority's clocks by an hour while a lock is held; no other client may acquire it",
        needs: [.clocks], emptiesMajority: true, isWatched: true
    ) { cluster, random in
        let clocks = try cluster.clocks
        let nodes = cluster.majority(&random)
        try await cluster.expectOneHolder(after: "the clocks of a majority jumped by an hour") { _ in
            try clocks.setForward(nodes)
        }
        // The undo leaves the clocks ahead, because fencing tokens follow the clocks when counters are lost (A5).
        return Injection("clocks jumped by an hour", nodes: nodes) {}
    }

    /// Restarts a majority with slow clocks and then steps them forward, like machines without a battery-backed clock.
    /// Redis computes its uptime from the wall clock, so these nodes overstate it.
    static let clockBoot = FaultKind(
        "clock-boot", "restarts a majority with clocks ten minutes slow, and corrects them while a lock is held",
        needs: [.clocks], emptiesMajority: true, isWatched: true
    ) { cluster, random in
        let clocks = try cluster.clocks
        let nodes = cluster.majority(&random)
        try await cluster.expectOneHolder(after: "a majority restarted, and then got the right time") { _ in
            try clocks.set(nodes, milliseconds: -600_000)
            try await cluster.wipe(nodes)
            try clocks.set(nodes)
        }
        return Injection("restarted with clocks ten minutes slow, which were then set", nodes: nodes) { try await cluster.wipe(nodes) }
    }

    /// Briefly makes a majority replicas of an empty server. A replica drops its own keys when it begins to replicate,
    /// and promotion changes neither its run ID nor its uptime.
    static let replicaMoment = FaultKind(
        "replica-moment", "briefly turns a majority into replicas of an empty server while a lock is held",
        emptiesMajority: true, isWatched: true
    ) { cluster, random in
        let nodes = cluster.majority(&random)
        let empty = try await RedisServer.start()
        try await cluster.expectOneHolder(after: "a majority were replicas for a moment") { _ in
            try await concurrently(nodes) { try await cluster.fleet[$0].copy(empty) }
            for node in nodes { await cluster.fleet[node].promote() }
        }
        await empty.stop()
        // Recover by restarting the nodes, as `redlock doctor` advises.
        return Injection("replicas for a moment", nodes: nodes) { try await cluster.wipe(nodes) }
    }
}

/// The checks of the watched faults. Each uses two clients in the harness's process: a holder, and a rival that wants
/// its locks.
extension ChaosCluster {
    private static let keyPrefix = "rivals:"
    private static let acquireTimeout = Duration.seconds(20)

    /// Connects a holder and a rival client, runs `body`, and shuts both down.
    ///
    /// - Parameters:
    ///   - proxy: the proxy through which the holder connects, or nil for direct connections.
    ///   - configure: changes the settings of both clients.
    func withRivals(
        through proxy: FaultProxy? = nil, configure: ((inout RedlockConfiguration) -> Void)? = nil,
        _ body: (_ holder: Redlock, _ other: Redlock) async throws -> Void
    ) async throws {
        let proxiedURLs = proxy?.urls(for: 0, trusting: fleet[0].options.tls?.authorityPath)
        let clients = try [proxiedURLs ?? fleet.urls, fleet.urls].map { nodes in
            var configuration = RedlockConfiguration(nodes: nodes)
            configuration.keyPrefix = Self.keyPrefix
            configuration.connection.clientName = "chaos-rivals"
            configuration.maxTTL = plan.maxTTL
            configuration.quarantinesRestartedNodes = plan.quarantine
            configure?(&configuration)
            return try Redlock(configuration: configuration, logger: .silent)
        }
        try await ending(with: { for client in clients { await client.shutdown(grace: .zero) } }) {
            for client in clients {
                await (try client.acquire("connected", ttl: plan.ttl, waiting: Self.acquireTimeout, options: .manual)).release()
            }
            try await body(clients[0], clients[1])
        }
    }

    /// Holds a lock of each type during `body` while the rival waits for them, and records a violation if one is lost.
    func keepLocks(while what: String, _ body: () async throws -> Void) async throws {
        let ttl = plan.ttl
        let acquireTimeout = Self.acquireTimeout
        try await withRivals { holder, other in
            let permits = (holder.semaphore("permit", permits: 1), other.semaphore("permit", permits: 1))
            let leases = [
                ("a lock", try await holder.acquire("alone", ttl: ttl, waiting: acquireTimeout, options: .extending)),
                ("a shared lock", try await holder.acquire("shared", .shared, ttl: ttl, waiting: acquireTimeout, options: .extending)),
                ("a permit", try await permits.0.acquire(ttl: ttl, waiting: acquireTimeout, options: .extending).lease),
                ("two locks", try await holder.acquire(["first", "second"], ttl: ttl, waiting: acquireTimeout, options: .extending)),
            ]
            var tasks = leases.map { kind, lease in
                Task {
                    guard let loss = await lease.waitForLoss() else { return }
                    let sentence = "the holder of \(kind) lost it (\(loss)) while another client waited, and \(what)"
                    // The freeze of the only node would pass for a stall of the machine.
                    log.violate("holder keeps its lock", sentence, within: nodes > 1 ? ttl : nil)
                }
            }
            tasks += ["alone", "shared", "first", "second"].map { name in
                Task { _ = try? await other.acquire(name, ttl: ttl, waiting: .seconds(600), options: .manual) }
            }
            tasks.append(Task { _ = try? await permits.1.acquire(ttl: ttl, waiting: .seconds(600), options: .manual) })
            defer { for task in tasks { task.cancel() } }
            try await body()
            for (_, lease) in leases { await lease.release() }
        }
    }

    /// Deletes a held lock and lets the rival acquire and release it. Records a violation unless the holder detects the
    /// loss when it next extends the lease.
    func expectLossTold(after what: String, _ delete: (_ key: String) async throws -> Void) async throws {
        try await withRivals { holder, other in
            let lease = try await holder.acquire(what, ttl: plan.maxTTL, waiting: Self.acquireTimeout, options: .manual)
            let key = Self.keyPrefix + what
            for server in fleet.servers {
                while lease.isValid, try await server.cli("EXISTS", key) != "1" { try await Task.sleep(for: .milliseconds(5)) }
            }
            try await delete(key)
            guard let between = try? await other.acquire(what, ttl: plan.ttl, waiting: plan.ttl, options: .manual), lease.isValid else {
                throw ToolFailure("after \(what), no other client got the lock in time")
            }
            await between.release()
            try? await lease.extend()
            // The votes that prove the loss may arrive after the quorum that extended the lease.
            if await !eventually(within: plan.ttl / 2, { !lease.isValid }) {
                log.violate("loss told", "after \(what), another client had the lock, and its holder renewed it and was not told")
            }
            await lease.release()
        }
    }

    /// Holds a lock, injects a fault, and lets the rival try to acquire for a whole quarantine period. Records a
    /// violation if both clients then have valid leases.
    ///
    /// - Parameter fault: injects the fault, given the proxy's links between the holder and the nodes.
    func expectOneHolder(after what: String, _ fault: ([FaultLink]) async throws -> Void) async throws {
        let proxy = try await FaultProxy(clients: 1, nodePorts: fleet.servers.map(\.port))
        try await ending(with: { await proxy.stop() }) {
            try await withRivals(through: proxy) { holder, other in
                let lease = try await holder.acquire(what, ttl: plan.maxTTL, waiting: Self.acquireTimeout, options: .extending)
                try await fault(proxy.links[0])
                // Even without a quarantine, the rival needs time to reconnect.
                let second = try? await other.acquire(
                    what, ttl: plan.ttl, waiting: max(.seconds(plan.quarantineSeconds), plan.maxTTL), options: .manual)
                if let second, lease.isValid, second.isValid {
                    log.violate("one holder", "after \(what), a second client acquired a lock that was held")
                }
                await second?.release()
                await lease.release()
            }
        }
    }
}
