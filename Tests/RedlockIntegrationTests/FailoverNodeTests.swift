import Logging
import RedisServers
import Redlock
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// Locks on real servers behind one address, Sentinels or a Cluster (Protocol.md#nodes-that-fail-over).
@Suite(.takesTurns, .timeLimit(.minutes(3))) struct FailoverNodeTests: FailoverSuite {
    @Test(arguments: LongChecks.cases(FailoverDeployment.Kind.allCases, plain: [.sentinel]))
    func `every kind of lock works, and a holder keeps its lock through a failover`(kind: FailoverDeployment.Kind) async throws {
        try await FailoverDeployment.with(kind, isSecured: true) { node in
            let log = RecordedLog(from: .notice)
            try await withClients([node.url], log: log) { mine, theirs in
                try await outage(of: mine, says: "if the node is new, `redlock doctor` shows how to skip the wait")
                try await node.admit()
                try await expectAllKindsOfLocks(mine, theirs, on: node)

                let lease = try await mine.acquire("r", ttl: .seconds(60), options: .extending)
                try await node.failOver()
                try await outage(of: theirs, says: "failed over")
                try await eventually("the failover is logged") { log.lines.contains { $0.contains("a node has failed over") } }
                try await eventually("an extension counts again", within: .seconds(45), every: .milliseconds(200)) {
                    (try? await lease.extend()) != nil
                }
                #expect(lease.isValid)
                let error = await #expect(throws: RedlockError.self) { try await theirs.acquire("free", waiting: .zero) }
                #expect(error?.code == .unreachable)
                await lease.release()
            }
        }
    }

    private func expectAllKindsOfLocks(_ mine: Redlock, _ theirs: Redlock, on node: FailoverDeployment) async throws {
        let first = try await mine.acquire(["a", "b"])
        async let waiter = theirs.acquire("a")
        let server = try await node.primary()
        try await eventually("the second client is in the wait queue") {
            try await server.cli("EXISTS", "redlock.line:\(node.prefix)a") == "1"
        }
        await first.release()
        let second = try await waiter
        #expect(second.fencingToken > first.fencingToken)
        await second.release()

        let readers = [try await mine.acquire("s", .shared), try await theirs.acquire("s", .shared)]
        #expect(try await theirs.tryAcquire("s") == nil)
        for reader in readers { await reader.release() }

        try await mine.semaphore("p", permits: 2).withPermit { _ in
            try await theirs.semaphore("p", permits: 2).withPermit { _ in
                let third = try await theirs.semaphore("p", permits: 2).tryAcquire()
                #expect(third == nil)
            }
        }
    }

    @Test(arguments: LongChecks.cases(FailoverDeployment.Kind.allCases))
    func `after a crash that loses the lock, nobody gets it before the lease is over`(kind: FailoverDeployment.Kind) async throws {
        try await FailoverDeployment.with(kind) { node in
            try await withClients([node.url], maxTTL: .seconds(5)) { mine, theirs in
                try await node.admit()
                let lease = try await mine.acquire("r", ttl: .seconds(5), options: .manual)
                // As if the lock and its counter had not been replicated.
                try await node.primary().perform("DEL", "\(node.prefix)r", "redlock.fence:\(node.prefix)r")
                try await node.crash()
                let next = try await theirs.acquire("r", ttl: .seconds(5), options: .manual)
                #expect(!lease.isValid && next.fencingToken > lease.fencingToken)
                await next.release()
                await lease.release()
            }
        }
    }

    @Test(.long) func `locks stop while their slot moves, and come back on the new owner`() async throws {
        try await withRedisCluster(.init(nodeTimeoutMilliseconds: 10_000)) { cluster in
            let node = FailoverDeployment(cluster)
            try await withClients([node.url], maxTTL: .seconds(5)) { mine, theirs in
                try await node.admit()
                let lease = try await mine.acquire("r", ttl: .seconds(5), options: .manual)
                let migration = try await cluster.beginMoving(slot: ClusterSlots.slot(of: "redlock".utf8))
                try await migration.move(["{redlock}r"])
                try await outage(of: theirs, says: "moving the locks' hash slot")
                try await migration.finish()
                let next = try await theirs.acquire("r", ttl: .seconds(5), options: .manual)
                #expect(!lease.isValid && next.fencingToken > lease.fencingToken)
                #expect(try await migration.target.cli("EXISTS", "{redlock}r") == "1")
                await next.release()
                await lease.release()
            }
        }
    }

    @Test(.long) func `a lock that has moved does not keep the other locks of its group from being released`() async throws {
        try await withRedisCluster(.init(nodeTimeoutMilliseconds: 10_000)) { cluster in
            let node = FailoverDeployment(cluster)
            try await withClients([node.url], maxTTL: .seconds(600)) { mine, _ in
                try await node.admit()
                let names = (0..<32).map { "lock\($0)" }
                let lease = try await mine.acquire(names, ttl: .seconds(600))
                let migration = try await cluster.beginMoving(slot: ClusterSlots.slot(of: "redlock".utf8))
                try await migration.move(stride(from: 0, to: names.count, by: 2).map { "{redlock}\(names[$0])" })
                await lease.release()
                try await eventually("the source has no lock") {
                    try await migration.remainingKeys().allSatisfy { !$0.hasPrefix("{redlock}lock") }
                }
                try await migration.finish()
                try await eventually("the target has no lock") { try await migration.target.cli("KEYS", "{redlock}lock*").isEmpty }
            }
        }
    }

    @Test func `without a majority of its Sentinels, a healthy primary stops voting, and votes again without a pause`() async throws {
        try await withSentinelGroup(.init(downAfterMilliseconds: 60_000)) { group in
            try await withClients([group.url], maxTTL: .seconds(8)) { mine, _ in
                try await FailoverDeployment(group).admit()
                await group.sentinels[0].kill()
                try await mine.withLock("r", ttl: .seconds(8)) { #expect($0.isValid) }
                await group.sentinels[1].kill()
                try await outage(of: mine, says: "2 of the 3 Sentinels in the URL")
                try await group.sentinels[0].restart()
                try await eventually("the outage is over") { mine.outage == nil }
                let marker = TermMarker(try await group.servers[0].cli("GET", TermMarker.key(prefix: "")))
                #expect(marker?.since == .zero)
            }
        }
    }

    @Test func `a first replica, which changes the replication id, causes no pause`() async throws {
        try await withRedisFleet(2) { fleet in
            try await withClients([fleet.urls[0] + "?failover=1s"], maxTTL: .seconds(20)) { mine, _ in
                func marker() async throws -> TermMarker? { TermMarker(try await fleet[0].cli("GET", TermMarker.key(prefix: ""))) }
                try await eventually("the marker has a lookup time") { try await (marker()?.lookedUp ?? .zero) > .zero }
                let before = try #require(try await marker())
                try await fleet[1].replicate(fleet[0])
                try await eventually("the marker has the new id") { try await marker()?.term != before.term }
                #expect(try await marker()?.since == before.since)
            }
        }
    }

    @Test func `nodes of all kinds form one quorum, and one that fails over causes no pause`() async throws {
        try await FailoverDeployment.with(.cluster) { cluster in
            try await withSentinelGroup(.init(downAfterMilliseconds: 60_000)) { group in
                try await withRedisFleet(1) { plain in
                    try await plain[0].admit()
                    try await withClients([cluster.url, group.url, plain.urls[0]], prefix: cluster.prefix) { mine, theirs in
                        try await cluster.admit()
                        var sentinel = FailoverDeployment(group)
                        sentinel.prefix = cluster.prefix
                        try await sentinel.admit()
                        try await mine.withLock("r") { #expect($0.isValid) }
                        try await cluster.failOver()
                        // The Cluster's pause lasts longer than this call waits.
                        try await theirs.withLock("r", waiting: .seconds(30)) { #expect($0.isValid) }
                    }
                }
            }
        }
    }
}
