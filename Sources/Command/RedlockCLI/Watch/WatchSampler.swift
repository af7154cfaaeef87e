import Foundation
import RedlockCore
import RedlockNode

/// The state of the nodes and locks in one sample of `redlock watch`.
struct WatchSample: Sendable {
    /// The wall-clock time of the sample, for display.
    var date = Date(timeIntervalSince1970: 0)
    /// The time since the first sample.
    var elapsed = Duration.zero
    /// The state of each node. A voting node is `unseen` if its ACL denies reading locks, which clients do not need.
    var nodes: [NodeRow] = []
    /// For each key, what each node stores.
    var locks: [[UInt8]: [LockSnapshot]] = [:]
    /// Whether the key scan has completed at least one pass on every node that answers.
    var isComplete = false
    /// Whether there are more locks than `--limit` allows to track.
    var isTruncated = false
    /// Whether all locks were known before this sample. If not, a newly seen lock may have been held all along.
    var knewAllLocks = true
}

/// Takes the samples of `redlock watch`. Each sample continues the scan for lock names, and then reads the tracked
/// locks from all nodes.
struct WatchSampler {
    /// The key scan on one node, which continues from sample to sample.
    private struct Search: Sendable {
        var scan: KeyScan
        /// Whether the current pass skipped keys because of the limit.
        var currentPassSkipped = false
        /// Whether the previous pass skipped keys because of the limit.
        var previousPassSkipped = false

        var isTruncated: Bool { currentPassSkipped || previousPassSkipped }
        var knowsAll: Bool { scan.rounds > 0 && !isTruncated }
    }

    private let nodes: NodeConnections
    private let interval: Nanoseconds
    private let limit: Int
    /// How long a free lock stays tracked, because the scan could miss a lock that is constantly acquired and released.
    private let retention: Nanoseconds
    /// The keys to read in each sample, with the time at which each is dropped.
    private var tracked: [[UInt8]: Instant] = [:]
    private var searches: [Search]
    private let begunAt = BootClock.now()

    private static let scansPerSample = 20

    /// - Parameter interval: the time between samples. A lock stays tracked for at least two intervals.
    init(_ nodes: NodeConnections, pattern: String, interval: Duration, limit: Int) {
        self.nodes = nodes
        self.interval = Nanoseconds(interval)
        self.limit = limit
        retention = max(.seconds(10), Nanoseconds(interval) * 2)
        searches = nodes.deployment.nodes.map { _ in
            Search(scan: KeyScan(pattern: nodes.deployment.prefix.asPattern + pattern))
        }
    }

    mutating func sample() async -> WatchSample {
        // Every held lock is known if the completely scanned nodes intersect every quorum.
        let knewAllLocks = searches.count(where: \.knowsAll) > searches.count - nodes.deployment.quorum
        let unseen = await findKeys()
        let keys = Array(tracked.keys)
        let responses = await nodes.query { [nodes] node, _ throws(NodeFault) in
            try await Self.read(keys, from: node, nodes.deployment)
        }
        let now = BootClock.now()
        var locks: [[UInt8]: [LockSnapshot]] = [:]
        for (position, key) in keys.enumerated() {
            let snapshots = responses.map { response in
                response.snapshot {
                    $0.snapshots?[position] ?? LockSnapshot(state: .unavailable(NodeFault(.denied, "hides its locks")))
                }
            }
            // As for `list`, every string is a lock.
            if snapshots.contains(where: { $0.token != nil }) {
                tracked[key] = now + retention
            } else if snapshots.contains(where: { if case .wrongType = $0.state { true } else { false } }) {
                tracked[key] = nil
                continue
            }
            locks[key] = snapshots
        }
        let rows = responses.indices.map { index in
            let seen = try? responses[index].vote.get()
            var row = NodeRow(
                nodes.deployment.nodes[index], seen?.votingStatus ?? responses[index].votingStatus,
                responses[index].fault)
            guard let seen else { return row }
            row.roundTripUs = seen.roundTrip.count / 1000
            if row.state == "votes", unseen[index] || seen.snapshots == nil { row.state = "unseen" }
            return row
        }
        return WatchSample(
            date: Date(), elapsed: (now - begunAt).duration, nodes: rows, locks: locks,
            isComplete: zip(searches, responses).allSatisfy { $0.scan.rounds > 0 || $1.fault != nil },
            isTruncated: searches.contains(where: \.isTruncated), knewAllLocks: knewAllLocks)
    }

    /// One node's part of a sample.
    private struct NodeSample: Sendable {
        let roundTrip: Nanoseconds
        let votingStatus: NodeVotingStatus
        /// The snapshots of the tracked locks, or nil if the ACL denies reading them.
        var snapshots: [LockSnapshot]?
    }

    private static func read(_ keys: [[UInt8]], from node: ConnectedNode, _ deployment: Deployment)
        async throws(NodeFault) -> NodeSample
    {
        let asked = BootClock.now()
        let votingStatus = try await NodeVotingStatus.read(again: node, deployment)
        var seen = NodeSample(roundTrip: BootClock.now() - asked, votingStatus: votingStatus)
        if let refusal = Preflight.refusal(of: votingStatus.identity) { throw refusal }
        if let reason = votingStatus.endlessQuarantineReason { throw NodeFault(.unfit, reason) }
        do throws(NodeFault) {
            seen.snapshots = try await LockSnapshot.read(keys, .counts, from: node)
        } catch  where error.kind == .denied {
            // The node still votes, and is shown as `unseen`.
        }
        return seen
    }

    /// Continues the key scan on each node for a limited time, and tracks the keys that it finds.
    ///
    /// - Returns: for each node, whether its ACL denies the scan.
    private mutating func findKeys() async -> [Bool] {
        let scans = searches.map(\.scan)
        let span = min(interval / 4, .milliseconds(250))
        let responses = await nodes.query { node, _ throws(NodeFault) in
            var scan = scans[node.client.id.index]
            var keys: [[UInt8]] = []
            var calls = 0
            let deadline = BootClock.now() + span
            while calls < Self.scansPerSample, calls == 0 || BootClock.now() < deadline,
                let found = try await scan.next(from: node)
            {
                keys += found
                calls += 1
            }
            return (scan, keys)
        }
        let now = BootClock.now()
        tracked = tracked.filter { $0.value > now }
        for (index, response) in responses.enumerated() {
            guard case .success((let scan, let keys)) = response.vote else {
                // Restart the scan, because the node's keys may change while it is unavailable.
                searches[index].scan = KeyScan(pattern: scans[index].pattern)
                continue
            }
            for key in keys {
                if tracked[key] == nil && tracked.count >= limit {
                    searches[index].currentPassSkipped = true
                } else {
                    tracked[key] = now + retention
                }
            }
            if scan.rounds > scans[index].rounds {
                searches[index].previousPassSkipped = searches[index].currentPassSkipped
                searches[index].currentPassSkipped = false
            }
            searches[index].scan = scan
        }
        return responses.map { $0.fault?.kind == .denied }
    }
}
