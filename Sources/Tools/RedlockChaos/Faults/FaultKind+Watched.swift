import CommandOutput
import FaultyLinks
import RedisServers
import Redlock
import RedlockHistory
import RedlockSimulation

/// Faults under which the harness itself holds a lock that another client wants. Its holder must keep it, or be told.
extension FaultKind {
    static let restartEach = FaultKind(
        "restart-each", "restarts each node empty, the next one when the last one votes again; every holder keeps its lock", isWatched: true
    ) { arena, random in
        let order = arena.someNodes(arena.nodes, &random)
        try await arena.keepLocks(while: "one node after the other restarted") {
            for node in order {
                try await arena.fleet[node].wipe()
                try await Task.sleep(for: .seconds(arena.plan.quarantineSeconds))
            }
        }
        return Injection("restarted empty one after the other, each when the last one voted again", nodes: order)
    }

    static let freezeEach = FaultKind(
        "freeze-each", "freezes each node in turn for longer than a ttl; every holder keeps its lock", isWatched: true
    ) { arena, random in
        let order = arena.someNodes(arena.nodes, &random)
        try await arena.keepLocks(while: "one node after the other stood still") {
            for node in order {
                arena.fleet[node].pause()
                defer { arena.fleet[node].resume() }
                try await Task.sleep(for: arena.plan.ttl * 1.5)
                arena.fleet[node].resume()
                // Within this time the holder must be on all nodes again.
                try await Task.sleep(for: .seconds(1))
            }
        }
        return Injection("stood still one after the other, each for longer than a ttl", nodes: order)
    }

    static let keyDeleted = FaultKind(
        "key-deleted", "deletes a lock that is held, lets another client use it, and expects the holder to be told",
        breaks: .foreignDelete, isWatched: true
    ) { arena, random in
        let (all, majority) = (Array(0..<arena.nodes), arena.majority(&random))
        try await arena.expectLossTold(after: "DEL on all nodes") { key in
            for node in all { await arena.fleet[node].operate("DEL", key) }
        }
        try await arena.expectLossTold(after: "FLUSHALL on a majority") { _ in
            for node in majority { await arena.fleet[node].operate("FLUSHALL") }
        }
        return Injection("a lock deleted with DEL on all nodes, and then with FLUSHALL", nodes: majority)
    }

    /// A holder that sees a node return stores its lock there again at once. This one cannot.
    static let restartUnseen = FaultKind(
        "restart-unseen", "restarts a majority empty while the holder of a lock is cut off; nobody else may get it",
        emptiesMajority: true, isWatched: true
    ) { arena, random in
        let nodes = arena.majority(&random)
        try await arena.expectOneHolder(after: "a majority restarted, unseen by the holder") { links in
            for link in links { await link.begin(0, LinkCondition(holdsRequests: true, holdsReplies: true)) }
            try await arena.wipe(nodes)
        }
        return Injection("restarted empty while a holder was cut off", nodes: nodes)
    }

    static let clockJump = FaultKind(
        "clock-jump", "sets the clocks of a majority forward by an hour while a lock is held; nobody else may get it",
        needs: [.clocks], emptiesMajority: true, isWatched: true
    ) { arena, random in
        let (clocks, nodes) = (try arena.clocks, arena.majority(&random))
        try await arena.expectOneHolder(after: "the clocks of a majority jumped by an hour") { _ in
            try clocks.setForward(nodes)
        }
        // They stay there, because fencing tokens follow the clocks if keys are lost (A5).
        return Injection("clocks jumped by an hour", nodes: nodes) {}
    }

    /// As machines without a battery for their clock do. Redis calculates its uptime from the wall clock.
    static let clockBoot = FaultKind(
        "clock-boot", "restarts a majority with clocks ten minutes slow, and sets them while a lock is held",
        needs: [.clocks], emptiesMajority: true, isWatched: true
    ) { arena, random in
        let (clocks, nodes) = (try arena.clocks, arena.majority(&random))
        try await arena.expectOneHolder(after: "a majority restarted, and then got the right time") { _ in
            try clocks.set(nodes, milliseconds: -600_000)
            try await arena.wipe(nodes)
            try clocks.set(nodes)
        }
        return Injection("restarted with clocks ten minutes slow, which were then set", nodes: nodes) { try await arena.wipe(nodes) }
    }

    /// A replica drops its own keys when it begins to copy. Promotion changes neither its run id nor its uptime.
    static let replicaMoment = FaultKind(
        "replica-moment", "makes a majority replicas of an empty server for a moment while a lock is held",
        emptiesMajority: true, isWatched: true
    ) { arena, random in
        let nodes = arena.majority(&random)
        let empty = try await RedisServer.start()
        try await arena.expectOneHolder(after: "a majority were replicas for a moment") { _ in
            try await concurrently(nodes) { try await arena.fleet[$0].copy(empty) }
            for node in nodes { await arena.fleet[node].promote() }
        }
        await empty.stop()
        // As the doctor advises.
        return Injection("replicas for a moment", nodes: nodes) { try await arena.wipe(nodes) }
    }
}

/// Two clients of the harness itself, with connections of their own: one holds locks, and the other wants them.
extension ChaosCluster {
    private static let (keyPrefix, patience) = ("rivals:", Duration.seconds(20))

    /// Both are connected before `body` runs, and gone after it.
    ///
    /// - Parameter proxy: the holder's way to the nodes, if it has one of its own.
    private func withRivals(
        through proxy: FaultProxy? = nil, _ body: (_ holder: Redlock, _ other: Redlock) async throws -> Void
    ) async throws {
        let detour = proxy?.urls(for: 0, trusting: fleet[0].options.tls?.authorityPath)
        let clients = try [detour ?? fleet.urls, fleet.urls].map { nodes in
            var configuration = RedlockConfiguration(nodes: nodes)
            (configuration.keyPrefix, configuration.connection.clientName) = (Self.keyPrefix, "chaos-rivals")
            (configuration.maxTTL, configuration.quarantinesRestartedNodes) = (plan.maxTTL, plan.quarantine)
            return try Redlock(configuration: configuration, logger: .silent)
        }
        try await ending(with: { for client in clients { await client.shutdown(grace: .zero) } }) {
            for client in clients { await (try client.acquire("connected", ttl: plan.ttl, waiting: Self.patience)).release() }
            try await body(clients[0], clients[1])
        }
    }

    /// Holds a lock of each kind while the other client waits for all of them. None may be lost.
    func keepLocks(while what: String, _ body: () async throws -> Void) async throws {
        let (ttl, patience) = (plan.ttl, Self.patience)
        try await withRivals { holder, other in
            let permits = (holder.semaphore("permit", permits: 1), other.semaphore("permit", permits: 1))
            let leases = [
                ("a lock", try await holder.acquire("alone", ttl: ttl, waiting: patience, options: .extending)),
                ("a shared lock", try await holder.acquire("shared", .shared, ttl: ttl, waiting: patience, options: .extending)),
                ("a permit", try await permits.0.acquire(ttl: ttl, waiting: patience, options: .extending).lease),
                ("two locks", try await holder.acquire(["first", "second"], ttl: ttl, waiting: patience, options: .extending)),
            ]
            var tasks = leases.map { kind, lease in
                Task {
                    guard let loss = await lease.waitForLoss() else { return }
                    log.violate("holder keeps its lock", "the holder of \(kind) lost it (\(loss)) while another client waited, and \(what)")
                }
            }
            tasks += ["alone", "shared", "first", "second"].map { name in
                Task { _ = try? await other.acquire(name, ttl: ttl, waiting: .seconds(600)) }
            }
            tasks.append(Task { _ = try? await permits.1.acquire(ttl: ttl, waiting: .seconds(600)) })
            defer { for task in tasks { task.cancel() } }
            try await body()
            for (_, lease) in leases { await lease.release() }
        }
    }

    /// Deletes a lock that is on all nodes. If somebody else has had it since, the holder must learn that when it extends the lock.
    func expectLossTold(after what: String, _ delete: (_ key: String) async throws -> Void) async throws {
        try await withRivals { holder, other in
            let lease = try await holder.acquire(what, ttl: plan.maxTTL, waiting: Self.patience)
            let key = Self.keyPrefix + what
            for server in fleet.servers {
                while lease.isValid, try await server.cli("EXISTS", key) != "1" { try await Task.sleep(for: .milliseconds(5)) }
            }
            try await delete(key)
            guard let between = try? await other.acquire(what, ttl: plan.ttl, waiting: plan.ttl), lease.isValid else {
                throw ToolFailure("after \(what), no other client got the lock in time")
            }
            await between.release()
            try? await lease.extend()
            // The answers that prove it may come after those that were enough to extend it.
            if await !eventually(within: plan.ttl / 2, { !lease.isValid }) {
                log.violate("loss told", "after \(what), another client had the lock, and its holder extended it and was not told")
            }
            await lease.release()
        }
    }

    /// Holds a lock that the other client tries to get, for as long as a restarted node does not vote.
    ///
    /// - Parameter fault: gets the links between the holder and the nodes.
    func expectOneHolder(after what: String, _ fault: ([FaultLink]) async throws -> Void) async throws {
        let proxy = try await FaultProxy(clients: 1, nodePorts: fleet.servers.map(\.port))
        try await ending(with: { await proxy.stop() }) {
            try await withRivals(through: proxy) { holder, other in
                let lease = try await holder.acquire(what, ttl: plan.maxTTL, waiting: Self.patience, options: .extending)
                try await fault(proxy.links[0])
                // Also without a quarantine, it needs time to connect again.
                let second = try? await other.acquire(what, ttl: plan.ttl, waiting: max(.seconds(plan.quarantineSeconds), plan.maxTTL))
                if let second, lease.isValid, second.isValid {
                    log.violate("one holder", "after \(what), a second client got a lock that was held")
                }
                await second?.release()
                await lease.release()
            }
        }
    }
}
