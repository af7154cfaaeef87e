import RedlockCore
import RedlockNode

/// Undoes requests for a lock whose replies were lost with their connection, because a proxy may still deliver them after their
/// rollbacks (Protocol.md#slow-nodes).
extension CoordinatorState {
    func noteAbandonedRequest(of record: LeaseRecord, on node: NodeID) {
        record.loopState.nodesWithAbandonedRequest.insert(node)
        // The attempt may have timed out already.
        record.loopState.rememberAbandoned(record.loopState.releases.map(\.token))
    }

    /// Writes a rollback behind the request that it undoes, on each `AbandonedConnection` that has that request.
    ///
    /// A holder's release isn't written twice, because the second copy would find the lock gone. The connection is aborted instead.
    func undoAbandonedRequests(with release: PendingRelease, of record: LeaseRecord) {
        guard let id = record.loopState.id else { return }
        record.loopState.rememberAbandoned([release.token])
        let ticket = NodeTicket(.release, lease: id, round: release.number.number)
        for node in record.loopState.nodesWithAbandonedRequest {
            let client = nodeGroup.nodes[node.index]
            guard let connection = client.link.abandoned, connection.awaitsRollback(of: id, requestedIn: release.footprint.firstRound)
            else { continue }
            if release.wasHeld {
                connection.abort()
                continue
            }
            var batch = nodeGroup.batch.emptied()
            batch.append(releaseOf: release.token, key: record.key, isShared: record.isShared, to: NodeSet([node]), ticket)
            if let voter = client.endpoint.voter { batch.address(to: voter) }
            connection.write(batch)
        }
    }

    /// The vote that counts for a probe. A key that the call's own late request has stored is no holder, and is rolled back again.
    mutating func discounting(_ vote: Vote, of node: NodeID, onProbeOf record: LeaseRecord, at now: Instant) -> Vote {
        guard case .found(let hash) = vote, !record.loopState.abandonedTokens.isEmpty else { return vote }
        let suffix = LockValue.suffix(configuration.settings.holderName?.text)
        guard let token = record.loopState.abandonedTokens.first(where: { LockValue.hash($0.wireForm.utf8 + suffix) == hash }) else {
            return vote
        }
        let until = record.loopState.machine.releaseDeadline(ttl: record.ttl, at: now)
        let release = PendingRelease(
            token: token, number: record.loopState.machine.allocateRoundID(), to: NodeSet([node]), confirmedBy: until, until: until,
            quorum: configuration.quorum)
        leases.track(release, of: record)
        nodeGroup.countBatchedRequest()
        addToBatch(release, of: record, to: NodeSet([node]))
        record.loopState.blockingValue = nil
        return .found(0)
    }
}

extension LeaseLoopState {
    /// A call that waits through a long outage abandons many requests, and only recent ones are likely to arrive.
    private static let mostAbandonedTokens = 4

    fileprivate mutating func rememberAbandoned(_ tokens: [LockToken]) {
        abandonedTokens = (abandonedTokens.filter { !tokens.contains($0) } + tokens).suffix(Self.mostAbandonedTokens)
    }
}
