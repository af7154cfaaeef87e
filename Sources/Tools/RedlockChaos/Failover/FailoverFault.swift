import ArgumentParser
import CommandOutput
import Foundation
import RedisServers

/// One way in which a node loses or changes its primary.
enum FailoverFault: String, CaseIterable, ExpressibleByArgument, Sendable {
    case kill, partition, freeze, planned, failback, restart, migration
    case staleAddress = "stale-address"

    /// How long replication is cut before a kill, so that the promoted replica lacks some locks.
    private static let replicationLag = Duration.milliseconds(600)
    /// How long a slot stays split between two primaries.
    private static let migrationTime = Duration.seconds(1)

    /// All faults that apply to this kind of node and keep the assumptions.
    static func defaults(for kind: FailoverPlan.Kind) -> [FailoverFault] {
        allCases.filter { $0 != .staleAddress && $0.applies(to: kind) }
    }

    func applies(to kind: FailoverPlan.Kind) -> Bool {
        switch self {
        case .migration: kind == .cluster
        case .staleAddress: kind == .address
        default: true
        }
    }

    var summary: String {
        switch self {
        case .kill: "the primary is killed while its replica lags"
        case .partition: "the primary is cut off with some clients"
        case .freeze: "the primary is frozen until it has been replaced"
        case .planned: "the primary and its replica change roles"
        case .failback: "the roles change, and change back at once"
        case .restart: "the primary restarts without data"
        case .migration: "the locks' hash slot moves to another primary"
        case .staleAddress: "a partition whose clients never get the new address"
        }
    }

    /// Causes the fault, and returns when the node's name leads to a new term. Undoing it repairs the former primary.
    func inject(into node: some FailoverNode, stranding stranded: [Int]) async throws -> Injection {
        let primary = try await node.primary()
        switch self {
        case .kill:
            try await Self.killWithLag(primary, in: node)
            return Injection(summary, nodes: [0]) { try await primary.restart() }
        case .partition:
            let heal = try await node.partition(primary, with: stranded)
            return Injection(summary, nodes: [0], clients: stranded, undo: heal)
        case .freeze:
            primary.pause()
            defer { primary.resume() }
            try await node.replace(primary)
        case .planned:
            try await node.changeRoles()
        case .failback:
            try await node.changeRoles()
            try await node.settle()
            try await node.changeRoles()
        case .restart:
            await primary.kill()
            // Only the snapshot from a synchronization is deleted, because a Cluster node must keep its configuration.
            try? FileManager.default.removeItem(atPath: "\(primary.directoryPath)/data/dump.rdb")
            try await primary.restart()
        case .migration:
            guard let cluster = node as? ClusterNode else { throw ToolFailure("only a Cluster has hash slots") }
            try await cluster.migrateSlot(pausingFor: Self.migrationTime)
        case .staleAddress:
            guard let address = node as? AddressNode else { throw ToolFailure("only a single address can be stale") }
            let heal = try await address.partitionWithStaleAddress(primary, with: stranded)
            return Injection(summary, nodes: [0], clients: stranded, undo: heal)
        }
        return Injection(summary, nodes: [0])
    }

    private static func killWithLag(_ primary: RedisServer, in node: some FailoverNode) async throws {
        let replica = try await node.replica(of: primary)
        replica.pause()
        await primary.operate("CLIENT", "KILL", "TYPE", "replica")
        try? await Task.sleep(for: replicationLag)
        await primary.kill()
        replica.resume()
        try await node.replace(primary)
    }
}
