import RedisServers
import Redlock
import RedlockNode
import TestSupport
import Testing

/// `RedisFencingGuard` in front of storage that fails over.
@Suite(.takesTurns, .timeLimit(.minutes(3))) struct FencingGuardFailoverTests {
    /// Only the tests cause failovers, however busy the machine is.
    private static let failureTimeoutMilliseconds = 5000

    /// Repeats `access` while it fails as `unreachable`, as it may during a failover or on a busy machine.
    @discardableResult private func retrying<Value>(_ access: () async throws -> Value) async throws -> Value {
        let deadline = ContinuousClock.now + .seconds(30)
        while true {
            do {
                return try await access()
            } catch let error as RedlockError where error.code == .unreachable && .now < deadline {
                try await Task.sleep(for: .milliseconds(20))
            }
        }
    }

    private func expectFence(_ largest: UInt64, on key: String, in shop: RedisFencingGuard) async {
        let stale = await #expect(throws: StaleFencingToken.self) {
            try await retrying { try await shop.set(key, to: "stale", fencingToken: largest - 1) }
        }
        #expect(stale?.largest == largest, "\(key)")
    }

    /// How many connections for commands the guards have to these servers. Those of lookups have another name.
    private func guardConnections(to servers: [RedisServer]) async throws -> Int {
        var count = 0
        for server in servers { count += try await server.cli("CLIENT", "LIST").ranges(of: " name=redlock ").count }
        return count
    }

    @Test func `behind Sentinels, the guard leaves a former primary that still answers, and repeats no write`() async throws {
        try await withSentinelGroup(.init(sentinelPassword: "s3cret", downAfterMilliseconds: Self.failureTimeoutMilliseconds)) { group in
            let shop = try await retrying { try await RedisFencingGuard(group.url) }
            let former = group.servers[0]
            try await retrying { try await shop.set("stock", to: "10", fencingToken: 7) }
            try await group.servers[1].waitUntilSynced(with: former)

            // The Sentinels cannot re-point the former primary, so it goes on accepting writes, as if it were cut off.
            #expect(try await former.cli("ACL", "SETUSER", "default", "-slaveof", "-replicaof") == "OK")
            let primary = try await group.failOver()
            try await eventually("a write reaches the new primary") {
                try await retrying { try await shop.set("probe", to: "1", fencingToken: 1) }
                return try await primary.cli("GET", "probe") == "1"
            }
            #expect(try await former.replicationInfo()["role"] == "master")
            await expectFence(7, on: "stock", in: shop)

            // A write that gets no answer may still run, so the guard neither retries it nor claims that it has not run.
            #expect(try await primary.cli("CLIENT", "PAUSE", "60000", "WRITE") == "OK")
            let error = try await #require(throws: RedlockError.self) { try await shop.set("stock", to: "9", fencingToken: 8) }
            #expect(error.code == .unreachable && error.message.hasSuffix("did not respond within 1 s"), "\(error.message)")
            try await primary.perform("CLIENT", "UNPAUSE")
            try await retrying { try await shop.set("stock", to: "8", fencingToken: 9) }
            #expect(try await primary.cli("GET", "stock") == "8")
        }
    }

    @Test func `in a Cluster, the guard reaches every slot, and follows a migration and a failover`() async throws {
        try await withRedisCluster(.init(nodeTimeoutMilliseconds: Self.failureTimeoutMilliseconds)) { cluster in
            let shop = try await retrying { try await RedisFencingGuard(cluster.url) }
            let keys = (0..<60).map { "item\($0)" } + ["{shop}:stock", "foo"]
            try await withThrowingDiscardingTaskGroup { group in
                for key in keys { group.addTask { try await retrying { try await shop.set(key, to: "10", fencingToken: 7) } } }
            }
            try await eventually("at most one connection for each primary") { try await guardConnections(to: cluster.servers) <= 3 }
            for key in keys {
                let slot = try await cluster.slot(ofKey: key)
                #expect(ClusterSlots.slot(of: key.utf8) == slot)
                await expectFence(7, on: key, in: shop)
            }

            // A fence from before the data moved into the Cluster counts, in whichever slot it is.
            let oldFence = "redlock.guard:imported"
            #expect(try await cluster.owner(ofSlot: cluster.slot(ofKey: oldFence)).cli("SET", oldFence, "9") == "OK")
            await expectFence(9, on: "imported", in: shop)

            let slot = try await cluster.slot(ofKey: "foo")
            let migration = try await cluster.beginMoving(slot: slot)
            try await retrying { try await shop.set("foo", to: "9", fencingToken: 8) }
            try await migration.move(["foo"])
            try await eventually("the migration is reported") {
                let error = try await #require(throws: RedlockError.self) { try await shop.set("foo", to: "8", fencingToken: 9) }
                return error.message.contains("is moving hash slot \(slot)") && error.message.hasSuffix("was not written")
            }
            try await migration.finish()
            #expect(try await retrying { try await shop.get("foo", fencingToken: 8) } == "9")
            await expectFence(8, on: "foo", in: shop)

            let primary = try await cluster.failOver(slot: slot)
            await expectFence(8, on: "foo", in: shop)
            try await retrying { try await shop.set("foo", to: "7", fencingToken: 10) }
            #expect(try await primary.cli("GET", "foo") == "7")
        }
    }

    @Test func `behind one address, a write that a replica refuses is reported as not written, and works after the promotion`() async throws
    {
        try await withReplicatedServers { servers in
            let shop = try await retrying { try await RedisFencingGuard(servers[1].url + "?failover=1s") }
            try await eventually("the replica is reported") {
                let error = try await #require(throws: RedlockError.self) { try await shop.set("stock", to: "10", fencingToken: 7) }
                return error.message.contains("has no primary that accepts writes") && error.message.hasSuffix("was not written")
            }
            try await servers[1].promoteToPrimary()
            #expect(try await retrying { try await shop.get("stock", fencingToken: 1) } == nil)
        }
    }
}
