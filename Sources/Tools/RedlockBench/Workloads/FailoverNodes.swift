import CommandOutput
import RedisServers
import Redlock
import RedlockNode

extension Bench {
    /// One node of the comparison, and the server that has its locks.
    struct Deployment {
        let name: String
        let url: String
        let primary: RedisServer
    }

    /// The key prefix of all contestants. A Cluster needs it, and the others use it so that all keys are equally long.
    private static let keyPrefix = RedlockConfiguration.defaultClusterPrefix
    /// How long a server must be silent before a failover, so that the load of the benchmark causes none.
    private static let failureTimeoutMilliseconds = 5000

    /// W12: uncontended locks on each kind of node that fails over. Reference: a plain node.
    ///
    /// The plain node has a replica like the other primaries, so that the ratio leaves out the cost of replication.
    func failoverNodes() async throws {
        show("starting replicas, Sentinels and a Cluster")
        try await withReplicatedServers { plain in
            try await withReplicatedServers { managed in
                try await withSentinelGroup(.init(downAfterMilliseconds: Self.failureTimeoutMilliseconds)) { group in
                    try await withRedisCluster(.init(nodeTimeoutMilliseconds: Self.failureTimeoutMilliseconds)) { cluster in
                        let shard = try await cluster.owner(ofSlot: ClusterSlots.slot(of: Self.keyPrefix.utf8))
                        let deployments = [
                            Deployment(name: "one address", url: managed[0].url + "?failover=20s", primary: managed[0]),
                            Deployment(name: "Sentinel", url: group.url, primary: try await group.primary()),
                            Deployment(name: "Cluster", url: cluster.url, primary: shard),
                        ]
                        try await compare(deployments, with: Deployment(name: "plain", url: plain[0].url, primary: plain[0]))
                        try await compareVoters(in: cluster)
                    }
                }
            }
        }
        note("every primary has one replica, also the plain node's. Fencing and the quarantine are on, as by default.")
    }

    private func compare(_ deployments: [Deployment], with plain: Deployment) async throws {
        try await plain.primary.admit()
        for deployment in deployments { try await admitTerm(of: deployment) }
        let all = [plain] + deployments
        let clients = try all.map { try client(of: [$0.url]) }
        for tasks in [1, 64] {
            let contestants = zip(all, clients).map { deployment, client in
                // Each name is part of its contestant's keys, so all are padded to one length.
                let name = String((deployment.name + String(repeating: " ", count: 11)).prefix(11))
                let meter = Meter(servers: [deployment.primary], countsAllocations: false)
                return CycleContestant(client, concurrency: tasks, name: name, meter: meter)
            }
            let trials = try await trials(of: contestants, "concurrency \(tasks)")
            for (deployment, own) in zip(all, trials).dropFirst() {
                let metrics = [Metric.rate, .acquireP50, .clientCPU, .serverCPU]
                report("\(deployment.name), concurrency \(tasks)", metrics, of: own, to: trials[0], named: plain.name)
            }
        }
        for (deployment, client) in zip(all, clients) {
            show("\(deployment.name): counting round trips")
            report("\(deployment.name), free locks", [.roundTrips], of: [try await countRoundTrips(of: client, to: deployment.primary)])
        }
        await shutdownClients()
    }

    /// Three voters in the Cluster. Reference: three plain nodes, each with a replica.
    private func compareVoters(in cluster: RedisCluster) async throws {
        let url = cluster.url + "?voters=3"
        var shards: [RedisServer] = []
        for voter in ClusterVoter.all(count: 3) ?? [] {
            shards.append(try await cluster.owner(ofSlot: voter.slot))
            try await admitTerm(of: Deployment(name: "voters", url: url, primary: shards[shards.count - 1]), tag: voter.tag)
        }
        try await withRedisFleet(6) { fleet in
            let primaries = Array(fleet.servers.prefix(3))
            for (primary, replica) in zip(primaries, fleet.servers.suffix(3)) {
                try await replica.replicate(primary)
                try await replica.waitUntilSynced(with: primary)
                try await primary.admit()
            }
            let plain = try client(of: primaries.map(\.url))
            let voters = try client(of: [url])
            for tasks in [1, 64] {
                let contestants = [
                    CycleContestant(plain, concurrency: tasks, name: "plain ", meter: Meter(servers: primaries, countsAllocations: false)),
                    CycleContestant(voters, concurrency: tasks, name: "voters", meter: Meter(servers: shards, countsAllocations: false)),
                ]
                let circumstances = "voters, concurrency \(tasks)"
                let trials = try await trials(of: contestants, circumstances)
                report(circumstances, [.rate, .acquireP50, .clientCPU, .serverCPU], of: trials[1], to: trials[0], named: "three plain")
            }
            report("voters, free locks", [.roundTrips], of: [try await countRoundTrips(of: voters, to: shards[0])])
            await shutdownClients()
        }
    }

    /// Makes a client with the default settings, and the key prefix for which ``admitTerm(of:tag:)`` ends the pause.
    func client(of urls: [String]) throws -> Redlock {
        var configuration = RedlockConfiguration(nodes: urls)
        configuration.keyPrefix = Self.keyPrefix
        return try client(configuration)
    }

    /// Has a client record the node's first term, and ends that term's pause. New servers cannot have lost a lock.
    ///
    /// - Parameter tag: the tag of the voter whose term that is.
    func admitTerm(of deployment: Deployment, tag: String = "") async throws {
        let prefix = tag + Self.keyPrefix
        _ = try client(of: [deployment.url])
        let deadline = ContinuousClock.now + .seconds(30)
        while .now < deadline {
            if let marker = TermMarker(try await deployment.primary.cli("GET", TermMarker.key(prefix: prefix))),
                try await deployment.primary.command(TermMarker.command(admitting: marker.term, prefix: prefix)) == "1"
            {
                await shutdownClients()
                return
            }
            try await Task.sleep(for: .milliseconds(10))
        }
        throw ToolFailure("no client has recorded the term of \(deployment.name)")
    }

    /// Acquires free locks one after the other, and counts how often the server reads from its sockets meanwhile.
    ///
    /// A request that waits for the reply to another needs a read of its own, so every round trip is counted. Replicas,
    /// Sentinels and lookups cause reads, too, so those of an equally long idle period are subtracted.
    private func countRoundTrips(of client: Redlock, to server: RedisServer) async throws -> Trial {
        func reads() async throws -> Int? { ServerInfo(try await server.cli("INFO", "stats"))["total_reads_processed"].flatMap { Int($0) } }
        var leases: [Lease] = []
        let start = ContinuousClock.now
        let atStart = try await reads()
        for index in 0..<2_000 { leases.append(try await client.acquire("bench/counted/\(index)", ttl: .seconds(60), options: .manual)) }
        let afterLocking = try await reads()
        try await Task.sleep(for: start.duration(to: .now))
        let afterIdling = try await reads()
        for lease in leases { await lease.release() }
        var trial = Trial(cycles: leases.count)
        if let atStart, let afterLocking, let afterIdling { trial.serverReads = (afterLocking - atStart) - (afterIdling - afterLocking) }
        return trial
    }
}
