import RedlockCore
import RedlockNode

/// A sample of a server's keys, from which the doctor estimates how much memory the fencing counters take.
///
/// Counting them would take many seconds on a full server. A page of SCAN is a fair sample, because it follows the keys' hashes.
/// But a Cluster node may scan slot by slot, so there the sample is taken from the locks' slot.
struct CounterSample: Sendable {
    /// What a counter takes besides its name: 60 to 135 bytes, by the server's version and the load of its hash tables.
    private static let overhead = 100.0
    private static let size = "1000"

    var keys: [[UInt8]]
    /// How many keys the sample stands for.
    var population: Int64

    /// The estimated memory of all counters in the population, in bytes.
    var counterBytes: Double {
        let prefix = "\(LockKey.fencePrefix)".utf8
        let sampledBytes = keys.filter { $0.starts(with: prefix) }.reduce(0.0) { $0 + Double($1.count) + Self.overhead }
        return sampledBytes / Double(max(keys.count, 1)) * Double(max(population, 0))
    }

    /// Samples the locks' database, or in a Cluster each of their slots. Leaves out what the server does not show.
    static func all(on node: ConnectedNode, of deployment: Deployment) async throws(NodeFault) -> [CounterSample] {
        let endpoint = node.link.endpoint
        guard endpoint.isCluster else { return try await ofDatabase(endpoint.database, on: node).map { [$0] } ?? [] }
        // Several voters may share a server. A slot that is elsewhere has no keys here.
        let slots = Set(deployment.endpoints.map { $0.voter?.slot ?? ClusterSlots.slot(of: deployment.prefix.utf8) })
        var samples: [CounterSample] = []
        for slot in slots {
            let commands = [["CLUSTER", "COUNTKEYSINSLOT", "\(slot)"], ["CLUSTER", "GETKEYSINSLOT", "\(slot)", size]]
            let replies = try await node.replies(to: commands.map(\.asBytes))
            if let sample = CounterSample(replies[1], of: replies[0].number) { samples.append(sample) }
        }
        return samples
    }

    private static func ofDatabase(_ database: Int, on node: ConnectedNode) async throws(NodeFault) -> CounterSample? {
        let replies = try await node.replies(to: [["INFO", "keyspace"], ["SCAN", "0", "COUNT", size]].map(\.asBytes))
        let keyspace = ServerInfo(replies[0].text ?? "")["db\(database)"]
        let keyCount = keyspace?.firstMatch(of: /^keys=(\d+)/).flatMap { Int64($0.1) }
        return CounterSample(replies[1].items?.last, of: keyCount)
    }
}

extension CounterSample {
    fileprivate init?(_ reply: RESPValue?, of population: Int64?) {
        guard let items = reply?.items, let population else { return nil }
        self.init(keys: items.compactMap { if case .bulk(let key) = $0 { key } else { nil } }, population: population)
    }
}
