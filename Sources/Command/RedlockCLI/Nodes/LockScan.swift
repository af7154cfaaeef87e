import CommandOutput
import RedlockCore
import RedlockNode
import Synchronization

/// Lists the locks of all nodes in two phases: it scans for their names, and then reads them a page at a time.
///
/// Only the names are kept in memory, because there can be millions of locks.
struct LockScan {
    private let nodes: NodeConnections
    private let pattern: String
    /// The keys that were found and are not read yet.
    private(set) var names: ArraySlice<[UInt8]> = []
    /// For each node, its voting status and its first fault. A node that has failed is not queried again.
    private var outcomes: [NodeResponse<Void>] = []
    private var counts = LockList.Counts()

    /// Prepares a scan of all nodes for the locks whose names match a pattern.
    ///
    /// - Parameter pattern: a glob pattern for the part of the key after the prefix.
    init(_ nodes: NodeConnections, pattern: String) {
        self.nodes = nodes
        self.pattern = nodes.deployment.prefix.asPattern + pattern
    }

    /// The state of the nodes, and the counts of the keys that were read so far.
    var summary: LockList { LockList(nodes.deployment.nodes, outcomes, counts) }

    /// Collects the matching keys of all nodes concurrently. It uses SCAN, which does not block a server.
    mutating func findNames() async {
        let progress = ProgressLine()
        defer { progress.end() }
        let found = Mutex(Set<[UInt8]>())
        outcomes = await nodes.query { [pattern] node, _ throws(NodeFault) in
            var scan = KeyScan(pattern: pattern)
            while let keys = try await scan.next(from: node) {
                let count = found.withLock { found in
                    found.formUnion(keys)
                    return found.count
                }
                progress.show("\(count) names so far", atMostEvery: .milliseconds(200))
            }
        }
        names = found.withLock { $0.sorted { $0.lexicographicallyPrecedes($1) } }[...]
    }

    /// Returns the next page of locks in name order, which may be empty, or nil after the last page.
    mutating func next() async -> [LockList.Lock]? {
        guard !names.isEmpty else { return nil }
        let page = Array(names.prefix(LockSnapshot.batchSize))
        names = names.dropFirst(page.count)
        var snapshots = await read(page)
        // The nodes are not read at the same instant, so a lock that changes hands can seem to have no quorum. Read
        // such locks again.
        let doubtful = page.indices.filter { index in
            guard snapshots[index].contains(where: { $0.token != nil }) else { return false }
            return if case .held = LockVerdict(snapshots[index]) { false } else { true }
        }
        if !doubtful.isEmpty {
            for (index, again) in zip(doubtful, await read(doubtful.map { page[$0] })) { snapshots[index] = again }
        }
        let locks = zip(page, snapshots).compactMap { LockList.Lock($0, nodes.deployment.prefix, $1) }
        counts.locks += locks.count
        counts.cooldowns += locks.count { $0.cooldown == true }
        counts.otherKeys += snapshots.joined().count(where: \.isForeign)
        return locks
    }

    /// Reads the keys from all nodes. The result is indexed by key, then by node.
    private mutating func read(_ keys: [[UInt8]]) async -> [[LockSnapshot]] {
        let faults = outcomes.map(\.fault)
        let responses = await nodes.query { node, _ throws(NodeFault) in
            if let fault = faults[node.id.index] { throw fault }
            return try await LockSnapshot.read(keys, .holder, from: node)
        }
        for (index, response) in responses.enumerated() where faults[index] == nil {
            outcomes[index] = response.outcome
        }
        return keys.indices.map { index in responses.map { $0.snapshot { $0[index] } } }
    }
}
