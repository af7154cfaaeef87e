/// A slot that is being moved between two primaries of a ``RedisCluster``, in the steps of `redis-cli --cluster reshard`.
///
/// Until ``finish()``, the source still owns the slot. It serves the keys that it has, and answers `ASK` for all others.
package struct SlotMigration: Sendable {
    package let slot: Int
    package let source: RedisServer
    package let target: RedisServer

    fileprivate let cluster: RedisCluster

    /// The slot's keys that are still on the source, up to a thousand. Keys must not contain line breaks.
    package func remainingKeys() async throws -> [String] {
        try await source.cli("CLUSTER", "GETKEYSINSLOT", "\(slot)", "1000").split(separator: "\n").map(String.init)
    }

    /// Moves these keys to the target. Keys that the source does not have are skipped.
    package func move(_ keys: [String]) async throws {
        let login = target.options.authArguments
        let authentication = login.isEmpty ? [] : [login.count == 1 ? "AUTH" : "AUTH2"] + login
        let timeoutMilliseconds = "5000"
        let migrate = ["MIGRATE", "127.0.0.1", "\(target.port)", "", "0", timeoutMilliseconds, "REPLACE"]
        try await source.perform(migrate + authentication + ["KEYS"] + keys)
    }

    /// Moves the remaining keys, gives the slot to the target, and waits until all servers that answer know that.
    package func finish() async throws {
        while case let keys = try await remainingKeys(), !keys.isEmpty { try await move(keys) }
        let targetID = try await target.clusterID()
        // The target goes first, or the two would redirect clients to each other.
        try await target.cluster("SETSLOT", "\(slot)", "NODE", targetID)
        try await source.cluster("SETSLOT", "\(slot)", "NODE", targetID)
        _ = try await cluster.owner(ofSlot: slot, otherThan: source)
    }
}

extension RedisCluster {
    /// Marks a slot as migrating to another primary, and moves no key yet.
    ///
    /// - Parameter target: the slot's next owner, or nil for any other primary.
    package func beginMoving(slot: Int, to target: RedisServer? = nil) async throws -> SlotMigration {
        let source = try await owner(ofSlot: slot)
        let target = if let target { target } else { try await primary(otherThan: source) }
        try await target.cluster("SETSLOT", "\(slot)", "IMPORTING", try await source.clusterID())
        try await source.cluster("SETSLOT", "\(slot)", "MIGRATING", try await target.clusterID())
        return SlotMigration(slot: slot, source: source, target: target, cluster: self)
    }

    /// Moves a slot with all its keys, and returns its new owner. ``beginMoving(slot:to:)`` does that in steps.
    @discardableResult package func moveSlot(_ slot: Int, to target: RedisServer? = nil) async throws -> RedisServer {
        let migration = try await beginMoving(slot: slot, to: target)
        try await migration.finish()
        return migration.target
    }

    private func primary(otherThan excluded: RedisServer) async throws -> RedisServer {
        try await poll(for: "another primary than port \(excluded.port)") {
            let primaries = await answers(of: servers) { try await $0.replicationInfo()["role"] == "master" ? $0.port : nil }
            return servers.first { $0 !== excluded && primaries.contains($0.port) }
        }
    }
}
