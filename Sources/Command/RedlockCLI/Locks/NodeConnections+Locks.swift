import Redlock
import RedlockCore
import RedlockNode

/// The queries behind every ``LockReading``. None of them writes.
extension Connections where Client == NodeClient {
    /// Reads the locks of these resources.
    func locks(_ resources: [String], _ detail: LockSnapshot.Detail) async -> [LockReading] {
        await locks(at: resources.map { deployment.prefix + $0 }.asBytes, detail).locks
    }

    /// Reads the locks at these keys, and says for each node whether it was read.
    ///
    /// - Parameter faults: for each node, a known reason not to ask it.
    func locks(at keys: [[UInt8]], _ detail: LockSnapshot.Detail, skipping faults: [NodeFault?] = []) async
        -> (locks: [LockReading], outcomes: [NodeResponse<Void>])
    {
        var (locks, outcomes) = await readOnce(keys, detail, skipping: faults)
        // The nodes are not read at the same instant, so a lock that changes hands can seem to have no quorum.
        let doubtful = locks.indices.filter { locks[$0].verdict.name != .held && locks[$0].hasValue }
        guard !doubtful.isEmpty else { return (locks, outcomes) }
        let again = await readOnce(doubtful.map { keys[$0] }, detail, skipping: outcomes.map(\.fault))
        for (index, lock) in zip(doubtful, again.locks) { locks[index] = lock }
        for index in outcomes.indices where outcomes[index].fault == nil { outcomes[index] = again.outcomes[index] }
        return (locks, outcomes)
    }

    private func readOnce(_ keys: [[UInt8]], _ detail: LockSnapshot.Detail, skipping faults: [NodeFault?]) async
        -> (locks: [LockReading], outcomes: [NodeResponse<Void>])
    {
        let responses = await query(skipping: faults) { node, status throws(NodeFault) -> [LockSnapshot] in
            var snapshots = try await LockSnapshot.read(keys, detail, from: node)
            let continuity =
                detail == .everything ? status.continuity(at: try await node.replies(to: [["TIME"].asBytes])[0].serverTime) : nil
            let pauseKind = status.pauseKind(in: self.deployment)
            for index in snapshots.indices {
                snapshots[index].quarantine = status.quarantine
                snapshots[index].pauseKind = pauseKind
                snapshots[index].continuity = continuity
            }
            return snapshots
        }
        let votes = responses.map(\.vote)
        let prefix = deployment.prefix
        let locks = keys.enumerated().map { index, key in
            let snapshots = votes.map { vote in
                switch vote {
                case .success(let snapshots): snapshots[index]
                case .failure(let fault): LockSnapshot(state: .unavailable(fault))
                }
            }
            return LockReading(key: key, prefix: prefix, snapshots)
        }
        return (locks, responses.map(\.outcome))
    }

    /// Reads the semaphore of this name, whatever its limit is. Nil if it is not in use.
    func semaphore(_ name: String) async -> SemaphoreReading? {
        let permits = SemaphoreNames.permitCounts.map { SemaphoreNames.permit($0 - 1, of: name) }
        // Most names are no semaphores, which one command shows.
        let exists = ["EXISTS"].asBytes + permits.map { deployment.prefix + $0 }.asBytes
        let counts = await query { node, _ throws(NodeFault) in try await node.replies(to: [exists])[0].number ?? 0 }
        guard counts.contains(where: { (try? $0.vote.get()) ?? 0 > 0 }) else { return nil }
        let turnstiles = SemaphoreNames.permitCounts.map { SemaphoreNames.turnstile(of: name, permits: $0) }
        let semaphore = SemaphoreReading(name, await locks(permits + turnstiles, .counter))
        return semaphore.isInUse ? semaphore : nil
    }

    /// Looks for the markers of forced releases, and returns the longest ttl of each that a node has. The ACL may hide a marker.
    func find(_ markers: [ForcedRelease], skipping faults: [NodeFault?]) async -> [ForcedRelease: Duration] {
        guard !markers.isEmpty else { return [:] }
        let responses = await query(skipping: faults) { node, _ throws(NodeFault) in
            try await node.replies(inBatchesTo: markers.map { ["PTTL"].asBytes + [$0.markerKey] })
        }
        var found: [ForcedRelease: Duration] = [:]
        for replies in responses.compactMap({ try? $0.vote.get() }) {
            for (marker, reply) in zip(markers, replies) {
                guard let leftMs = reply.number, leftMs >= 0 else { continue }
                found[marker] = max(found[marker] ?? .zero, .milliseconds(leftMs))
            }
        }
        return found
    }
}
