import FaultyLinks
import RedisServers
import Redlock
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// Failovers on real servers that yield an heir, and ones that only look so (Protocol.md#heirs).
///
/// With a `maxTTL` of ten minutes, no pause ends during a test, and no machine is too slow for a proof.
@Suite(.takesTurns, .timeLimit(.minutes(4))) struct HeirTests: FailoverSuite {
    private static let maxTTL = Duration.seconds(600)

    enum Mishap: CaseIterable { case lostWrite, writableReplica, twin }

    private func origin(on server: RedisServer, prefix: String) async throws -> TermMarker.Origin? {
        guard let marker = TermMarker(try await server.cli("GET", TermMarker.key(prefix: prefix))) else { return nil }
        return try await server.cli("INFO", "server").contains(marker.term.runID) ? marker.origin : nil
    }

    private func waitFor(_ expected: TermMarker.Origin, on server: RedisServer, prefix: String = "") async throws {
        var found: TermMarker.Origin?
        _ = try await eventually(within: .seconds(60)) {
            found = try await origin(on: server, prefix: prefix)
            return found == expected
        }
        try #require(found == expected)
    }

    /// Runs `body` with a primary and two replicas behind one address, and a client that holds the lock `held`.
    private func withHolder(_ body: (ReplicatedServers, FaultLink, Redlock, Lease) async throws -> Void) async throws {
        try await withReplicatedServers(replicas: 2, RedisServer.Options(extra: ["repl-ping-replica-period 3600"])) { group in
            let proxy = try await FaultProxy(clients: 1, nodePorts: [group[0].port])
            let node = FailoverDeployment(group, behind: proxy.links[0][0])
            try await withClients([node.url], maxTTL: Self.maxTTL) { mine, theirs in
                try await node.admit()
                let lease = try await mine.acquire("held", ttl: Self.maxTTL, options: .manual)
                // A client that has not read the admission yet would give the primary's pause as the obstacle.
                try await eventually("both clients know of the admission") { theirs.outage == nil }
                try await eventually("both clients have their standing connection") {
                    try await group[0].cli("CLIENT", "LIST").split(separator: "\n").count { $0.contains("name=redlock;") } >= 4
                }
                try await body(group, proxy.links[0][0], theirs, lease)
            }
            await proxy.stop()
        }
    }

    /// Stops the primary's writes, and waits until both replicas have them all.
    private func catchUp(_ group: ReplicatedServers) async throws {
        try await group[0].perform("CLIENT", "PAUSE", "120000", "WRITE")
        for replica in group.servers.dropFirst() { try await replica.waitUntilSynced(with: group[0]) }
    }

    /// Writes several times as much as a backlog holds, and waits until the server's has lost its start.
    private func overflowBacklog(of server: RedisServer, through primary: RedisServer) async throws {
        let start = try #require(try await server.replicationInfo()["master_repl_offset"].flatMap { Int($0) })
        try await eventually("the backlog is trimmed") {
            try await primary.perform("EVAL", "return redis.call('SET', KEYS[1], string.rep('x', 1000000))", "1", "filler")
            return try await server.replicationInfo()["repl_backlog_first_byte_offset"].flatMap { Int($0) } ?? 0 > start + 1
        }
    }

    @Test(arguments: [false, true])
    func `behind one address, a lossless failover keeps locks, and new ones are granted at once`(isBusy: Bool) async throws {
        try await withHolder { group, link, theirs, lease in
            if isBusy { try await overflowBacklog(of: group[0], through: group[0]) }
            try await catchUp(group)
            try await group[1].promoteToPrimary()
            try await group[0].replicate(group[1])
            try await group[0].perform("CLIENT", "UNPAUSE")
            try await group[0].waitUntilSynced(with: group[1])
            if isBusy { try await overflowBacklog(of: group[0], through: group[1]) }
            await link.forwardNewConnections(to: group[1].port)
            try await waitFor(.heir, on: group[1])
            try await theirs.withLock("free") {}
            #expect(try await theirs.tryAcquire("held") == nil)
            await lease.release()
            #expect(try await theirs.withLock("held") { $0.fencingToken } > lease.fencingToken)
        }
    }

    @Test(arguments: LongChecks.cases(Mishap.allCases))
    func `a failover that only looks lossless pauses, and the marker says why`(mishap: Mishap) async throws {
        try await withHolder { group, link, theirs, _ in
            if mishap == .lostWrite { try await group[1].fallBehind(group[0]) } else { try await catchUp(group) }
            if mishap == .writableReplica { try await group[0].perform("CONFIG", "SET", "replica-read-only", "no") }
            try await group[1].promoteToPrimary()
            if mishap == .twin { try await group[2].promoteToPrimary() }
            try await group[0].replicate(group[mishap == .twin ? 2 : 1])
            try await group[0].perform("CLIENT", "UNPAUSE")
            await link.forwardNewConnections(to: group[1].port)
            let obstacle: HeirObstacle = mishap == .lostWrite ? .lostWrites : mishap == .twin ? .notFollowing : .formerWritable
            try await waitFor(.candidate(obstacle), on: group[1])
            try await outage(of: theirs, says: "failed over")
            #expect(theirs.outage?.retryAfter ?? .zero > Self.maxTTL / 2)
        }
    }

    @Test(arguments: LongChecks.cases([false, true]))
    func `a primary that was demoted first, and so rewound to its lagging replica, has no heir`(resetsStatistics: Bool) async throws {
        try await withHolder { group, link, theirs, _ in
            await group[2].kill()
            let stream = try await FaultProxy(clients: 1, nodePorts: [group[0].port])
            try await group[1].perform("REPLICAOF", "127.0.0.1", "\(stream.links[0][0].port)")
            try await group[0].perform("SET", "replicated", "1")
            try await eventually("the replica has all data") { try await group[1].cli("EXISTS", "replicated") == "1" }
            await stream.links[0][0].begin(1, .partitioned)
            let lease = try await theirs.acquire("lost", ttl: Self.maxTTL, options: .manual)
            try await group[0].replicate(group[1])
            try await group[0].waitUntilSynced(with: group[1])
            if resetsStatistics { try await group[0].perform("CONFIG", "RESETSTAT") }
            try await group[1].promoteToPrimary()
            await stream.stop()
            #expect(try await group[1].cli("EXISTS", "lost") == "0" && lease.isValid)
            await link.forwardNewConnections(to: group[1].port)
            try await waitFor(.candidate(.possibleSnapshot), on: group[1])
            try await outage(of: theirs, says: "failed over")
        }
    }

    @Test func `a replica that has restarted from its snapshot as a primary is no heir`() async throws {
        try await withHolder { group, link, _, _ in
            try await catchUp(group)
            try await group[1].perform("SAVE")
            try await group[1].restart()
            #expect(try await group[1].replicationInfo()["master_replid2"] == group[0].replicationInfo()["master_replid"])
            try await group[0].replicate(group[1])
            try await group[0].perform("CLIENT", "UNPAUSE")
            await link.forwardNewConnections(to: group[1].port)
            try await waitFor(.candidate(.otherHistory), on: group[1])
        }
    }

    @Test func `a primary whose pause has begun again has no heir, whatever a client remembers of it`() async throws {
        try await withHolder { group, link, theirs, _ in
            // The marker is changed after the promotion, so that no client can have read it on the former primary.
            let restartPause = """
                local term, lookedUp = string.match(redis.call('GET', KEYS[1]), '^(%S+ %S+ %d+) %d+ (%d+)')
                return redis.call('SET', KEYS[1], term .. ' ' .. redis.call('TIME')[1] .. '000000 ' .. lookedUp .. ' reset')
                """
            try await catchUp(group)
            try await group[1].promoteToPrimary()
            try await group[1].perform("EVAL", restartPause, "1", TermMarker.key(prefix: ""))
            try await group[0].replicate(group[1])
            try await group[0].perform("CLIENT", "UNPAUSE")
            await link.forwardNewConnections(to: group[1].port)
            try await waitFor(.successor(.formerPaused), on: group[1])
            try await outage(of: theirs, says: "failed over")
        }
    }

    @Test(arguments: [false, true])
    func `in a Cluster, a planned failover yields an heir unless the locks are migrating`(isMigrating: Bool) async throws {
        try await withRedisCluster(.init(nodeTimeoutMilliseconds: 30_000)) { cluster in
            let node = FailoverDeployment(cluster)
            let slot = ClusterSlots.slot(of: node.prefix.utf8)
            try await withClients([node.url], maxTTL: Self.maxTTL) { mine, theirs in
                try await node.admit()
                let lease = try await mine.acquire("held", ttl: Self.maxTTL, options: .manual)
                try await theirs.withLock("free") {}
                let former = try await cluster.owner(ofSlot: slot)
                if isMigrating { try await cluster.beginMoving(slot: slot).move(["{redlock}held"]) }
                let heir = try await cluster.promoteReplica(of: former)
                try await waitFor(isMigrating ? .candidate(.migration) : .heir, on: heir, prefix: node.prefix)
                guard !isMigrating else { return }
                try await theirs.withLock("free") {}
                #expect(try await theirs.tryAcquire("held") == nil && lease.isValid)
            }
        }
    }

    @Test(.long) func `a release while the Cluster is down frees the lock when it is up again`() async throws {
        try await withRedisCluster(.init(nodeTimeoutMilliseconds: 30_000)) { cluster in
            let node = FailoverDeployment(cluster)
            let slot = ClusterSlots.slot(of: node.prefix.utf8)
            try await withClients([node.url], maxTTL: Self.maxTTL) { mine, _ in
                try await node.admit()
                let lease = try await mine.acquire("held", ttl: Self.maxTTL, options: .manual)
                let owner = try await cluster.owner(ofSlot: slot)
                // A slot without an owner takes the Cluster down, as a failed shard does.
                let otherSlot = String(slot + 1)
                try await owner.perform("CLUSTER", "DELSLOTS", otherSlot)
                try await eventually("the Cluster is down") { try await owner.cli("CLUSTER", "INFO").contains("cluster_state:fail") }
                await lease.release()
                #expect(try await owner.cli("CLUSTER", "GETKEYSINSLOT", String(slot), "100").contains("{redlock}held"))
                try await owner.perform("CLUSTER", "ADDSLOTS", otherSlot)
                try await eventually("the key is gone", within: .seconds(60)) {
                    try await owner.cli("CLUSTER", "GETKEYSINSLOT", String(slot), "100").split(whereSeparator: \.isNewline)
                        .allSatisfy { $0 != "{redlock}held" }
                }
            }
        }
    }

    @Test func `with voters, every kind of lock goes on when a shard has crashed`() async throws {
        try await withRedisCluster(.init(nodeTimeoutMilliseconds: 3_000)) { cluster in
            let voters = try #require(ClusterVoter.all(count: 3))
            try await withClients([cluster.url + "?voters=3"], maxTTL: Self.maxTTL, prefix: "{app}:") { mine, theirs in
                for voter in voters {
                    let node = FailoverDeployment(
                        url: cluster.url, prefix: voter.tag + "{app}:", primary: { try await cluster.owner(ofSlot: voter.slot) },
                        failOver: {},
                        crash: {})
                    try await node.admit()
                }
                let lease = try await mine.acquire("held", ttl: Self.maxTTL, options: .manual)
                for voter in voters {
                    let owner = try await cluster.owner(ofSlot: voter.slot)
                    try await eventually("each voter has the key") {
                        // On a busy machine, one extension can time out. The lease stays valid.
                        let isExtended = (try? await lease.extend()) != nil
                        try #require(lease.isValid)
                        guard isExtended else { return false }
                        return try await owner.cli("EXISTS", "\(voter.tag){app}:held") == "1"
                    }
                }
                let former = try await cluster.owner(ofSlot: voters[0].slot)
                await former.kill()
                _ = try await cluster.owner(ofSlot: voters[0].slot, otherThan: former)
                try await theirs.withLock(["a", "b"]) {}
                try await theirs.withLock("s", .shared) {}
                try await theirs.semaphore("p", permits: 2).withPermit { _ in }
                #expect(try await theirs.tryAcquire("held") == nil)
                async let waiter = theirs.acquire("held")
                await lease.release()
                #expect(try await waiter.fencingToken > lease.fencingToken)
            }
        }
    }
}
