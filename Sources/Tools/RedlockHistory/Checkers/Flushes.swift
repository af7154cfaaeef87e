import RedlockCore

extension Checker {
    /// A holder whose lock was flushed, and then held by another client, is told to stop at its next extension (C20).
    ///
    /// A flush breaks A1, so the other checkers excuse the overlap itself (`HeldLease.flushedAt`). This one rejects an extension
    /// that comes after the other client's grant, and after which the holder goes on. An extension that was under way at the flush
    /// proves nothing, and a doubt takes one more round to settle, so each may take the time of an attempt.
    static let flushTold = Checker("told after a flush", needs: [.keys, .flushes]) { search, truth in
        let attempt = truth.settings.attemptTimeout
        var reported: Set<Int> = []
        for operation in search.operations {
            guard case .extended = operation.what, let holder = search.byID[operation.lease] else { continue }
            guard let flushedAt = holder.flushedAt, holder.grantedAt < flushedAt else { continue }
            let stoppedAt = min(holder.toldAt ?? .distantFuture, holder.endedAt ?? .distantFuture)
            guard stoppedAt > operation.at + attempt else { continue }
            let rival = search.leases.first { other in
                let conflicts = other.resource == holder.resource && (other.isAlone || holder.isAlone)
                return conflicts && other.grantedAt > flushedAt && other.grantedAt + attempt < operation.at
            }
            guard let rival, reported.insert(holder.id).inserted else { continue }
            search.found(
                "lease \(holder.id) on \(holder.resource) was extended and continued, although lease \(rival.id) had acquired the lock after a flush",
                at: operation.at, holder.id, rival.id)
        }
    }
}
