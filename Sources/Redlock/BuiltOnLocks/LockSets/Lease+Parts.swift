import RedlockCore

// A lease on several resources wraps one ordinary lease for each resource: its *parts*. It is valid while all parts
// are.

extension Lease {
    /// Combines one or more leases on distinct resources, sorted by their names, into one lease.
    convenience init(_ parts: [Lease]) {
        self.init(parts[0].record, of: parts[0].acquirer, parts: parts)
    }

    /// The names of all locked resources, without the key prefix, sorted by their UTF-8 bytes.
    public var resources: [String] { parts.isEmpty ? [record.resource] : parts.map(\.record.resource) }

    /// Whether this lease includes the lock `key`, and was acquired by the client that owns `coordinator`.
    func covers(_ key: LockKey, in coordinator: QuorumCoordinator) -> Bool {
        // A binary search, because a call inside a large set asks this for each of its own names.
        var candidates = parts[...]
        while candidates.count > 1 {
            let middle = candidates.startIndex + candidates.count / 2
            let isBefore = LockSetAcquisition.isInLockOrder(key.name, candidates[middle].record.key.name)
            candidates = isBefore ? candidates[..<middle] : candidates[middle...]
        }
        let candidate = candidates.first?.record ?? record
        return candidate.coordinator === coordinator && candidate.key == key
    }

    /// Whether a lease on one resource goes on. One that was told to stop is still valid for a moment, but is never extended again.
    package var isKept: Bool { record.phase == .held && isValid }

    /// Whether the holder released every lock of this lease while it was still valid.
    var isReleased: Bool { record.phase == .released && parts.allSatisfy { $0.record.phase == .released } }

    /// The error that says why the holder was told to stop; nil if no lock of this lease was lost.
    var lossError: RedlockError? { record.lossError ?? partsFromFirstEnded.lazy.compactMap(\.record.lossError).first }

    /// A lock of this lease that the replies to its release have shown to be gone, although the lease seemed valid.
    var recordMissingAtRelease: LeaseRecord? {
        record.wasMissingAtRelease ? record : partsFromFirstEnded.first { $0.record.wasMissingAtRelease }?.record
    }

    /// The parts from the first one that was lost or released, or whose holder was told to stop. Normally there are none.
    var partsFromFirstEnded: ArraySlice<Lease> { parts[(summary?.firstEndedPosition ?? 0)...] }

    /// Reports the first loss of any lock of this lease, or the release of all of them.
    var ending: any LossObservable { summary?.ending ?? record }

    /// Tells the coordinators that the call has all of its parts, which are provisional until then.
    func beginHold(limitedTo maximumHold: Duration?) async {
        let limit = maximumHold.map { Nanoseconds($0) }
        let reports = SetReports()
        for coordinator in acquirer.runtime.coordinators {
            let records = parts.map(\.record).filter { $0.coordinator === coordinator }
            if !records.isEmpty { await coordinator.submitAndAwaitAnswer { .beginHold(records, limit: limit, reports, $0) } }
        }
    }

    /// Extends all parts at once, and throws the error of one that has failed. A loss comes before errors that invite a retry.
    func extendParts(to ttl: Nanoseconds) async throws(RedlockError) {
        let results = await parts.concurrentResults { part throws(RedlockError) in
            try await part.requestChange(.extensionRequested(ttl: ttl))
        }
        for case .failure(let error) in results where !error.isRetryable { throw error }
        for result in results { try result.get() }
    }

    /// For a lease on several resources, raises the fencing token of each lock to the largest among them, so that
    /// one token protects all resources.
    func agreeOnFencingToken(retries: Int) async throws(RedlockError) {
        let largest = parts.map(\.record.fence).max() ?? 0
        let behind = parts.filter { $0.record.fence < largest }
        let results = await behind.concurrentResults { part throws(RedlockError) in
            try await part.raiseFencingToken(to: largest, retries: retries)
        }
        for result in results { try result.get() }
    }

    /// Raises this lock's fencing token on a quorum of the nodes.
    ///
    /// A raise fails if a connection breaks at that moment, or if a node that has the key is paused. So the lease is
    /// extended before each retry, which stores the key on further nodes.
    private func raiseFencingToken(to fence: UInt64, retries: Int) async throws(RedlockError) {
        for _ in 0..<retries {
            if try await tryChange(.raiseRequested(fence: fence)) { return }
            _ = try await tryChange(.extensionRequested(ttl: record.ttl))
        }
        try await requestChange(.raiseRequested(fence: fence))
    }

    /// Asks the nodes to extend the lease or to raise its fencing token. Returns false instead of throwing if that
    /// fails in a way that is worth retrying.
    private func tryChange(_ change: LeaseEvent) async throws(RedlockError) -> Bool {
        do {
            try await requestChange(change)
            return true
        } catch  where error.isRetryable {
            return false
        }
    }
}
