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
    private var turnstiles: [LockReading] = []

    /// Prepares a scan of all nodes for the locks whose names match a pattern.
    ///
    /// - Parameter pattern: a glob pattern for the part of the key after the prefix.
    init(_ nodes: NodeConnections, pattern: String) {
        self.nodes = nodes
        self.pattern = nodes.deployment.prefix.asPattern + pattern
    }

    /// The state of the nodes, and the counts of the keys that were read so far.
    var summary: LockList { LockList(nodes.deployment.nodes, outcomes, counts, turnstiles: turnstiles) }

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
    mutating func next() async -> [LockReading]? {
        guard !names.isEmpty else { return nil }
        let page = Array(names.prefix(LockSnapshot.batchSize))
        names = names.dropFirst(page.count)
        let read = await nodes.locks(at: page, .clients, skipping: outcomes.map(\.fault))
        for index in outcomes.indices where outcomes[index].fault == nil { outcomes[index] = read.outcomes[index] }
        let locks = read.locks.filter(\.hasValue)
        turnstiles += locks.filter(\.isTurnstile)
        counts.locks += locks.count { !$0.isTurnstile }
        counts.cooldowns += locks.count { $0.verdict.cooldown != nil }
        for lock in read.locks { counts.otherKeys += lock.snapshots.count(where: \.isForeign) }
        return locks
    }
}
