import RedlockCore

// A lease on several resources wraps one ordinary lease for each resource: its *parts*. It is valid while all parts
// are.

extension Lease {
    /// How many times a failed request to raise a lock's fencing token is retried.
    private static let raiseRetries = 2

    /// Combines one or more leases on distinct resources into one lease.
    convenience init(_ parts: [Lease]) {
        self.init(parts[0].record, of: parts[0].acquirer, parts: parts)
    }

    /// The names of all locked resources, without the key prefix, sorted by their UTF-8 bytes.
    public var resources: [String] { parts.isEmpty ? [record.resource] : parts.map(\.record.resource) }

    /// Whether this lease includes the lock `key`, and was acquired by the client that owns `coordinator`.
    func covers(_ key: LockKey, in coordinator: QuorumCoordinator) -> Bool {
        func matches(_ record: LeaseRecord) -> Bool { record.coordinator === coordinator && record.key == key }
        return matches(record) || parts.contains { matches($0.record) }
    }

    /// Whether the holder released every lock of this lease while it was still valid.
    var isReleased: Bool { record.phase == .released && parts.allSatisfy { $0.record.phase == .released } }

    /// The error that says why the holder was told to stop; nil if no lock of this lease was lost.
    var lossError: RedlockError? { record.lossError ?? parts.lazy.compactMap(\.record.lossError).first }

    /// For a lease on several resources, waits until one of its locks is lost, and returns the reason. Returns nil
    /// if all of them are released, or if the task is cancelled.
    func waitForLossOfAnyPart() async -> LeaseLoss? {
        await withTaskGroup { group in
            for part in parts { group.addTask { await part.record.waitForLoss() } }
            for await loss in group where loss != nil {
                group.cancelAll()
                return loss
            }
            return nil
        }
    }

    /// For a lease on several resources, raises the fencing token of each lock to the largest among them, so that
    /// one token protects all resources.
    func agreeOnFencingToken() async throws(RedlockError) {
        let largest = parts.map(\.record.fence).max() ?? 0
        let firstError = await withTaskGroup(of: RedlockError?.self) { group in
            for part in parts where part.record.fence < largest {
                group.addTask {
                    do throws(RedlockError) {
                        try await part.raiseFencingToken(to: largest)
                        return nil
                    } catch {
                        return error
                    }
                }
            }
            return await group.reduce(nil as RedlockError?) { $0 ?? $1 }
        }
        if let firstError { throw firstError }
    }

    /// Raises this lock's fencing token on a quorum of the nodes.
    ///
    /// A raise fails if a connection breaks at that moment, or if a node that has the key is paused. So the lease is
    /// extended before each retry, which stores the key on further nodes.
    private func raiseFencingToken(to fence: UInt64) async throws(RedlockError) {
        for _ in 0..<Self.raiseRetries {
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
