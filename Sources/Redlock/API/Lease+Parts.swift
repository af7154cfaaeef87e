import RedlockCore

/// A lease on several resources: one for each, which are used as one.
extension Lease {
    /// - Parameter parts: one or more leases, each on another resource.
    convenience init(_ parts: [Lease]) { self.init(parts[0].record, of: parts[0].client, parts: parts) }

    /// The names of the locked resources, without the key prefix, in the order of their bytes.
    public var resources: [String] { parts.isEmpty ? [record.resource] : parts.map(\.record.resource) }

    /// Whether it is for this lock of this client.
    func covers(_ key: LockKey, in coordinator: QuorumCoordinator) -> Bool {
        record.coordinator === coordinator && record.key == key
            || parts.contains { $0.record.coordinator === coordinator && $0.record.key == key }
    }

    /// Whether it was released in time.
    var isReleased: Bool { record.phase == .released && parts.allSatisfy { $0.record.phase == .released } }

    /// Why the holder was told to stop, if it was.
    var lossError: RedlockError? { record.lossError ?? parts.lazy.compactMap(\.record.lossError).first }

    /// Waits until one of the parts is lost, or all are released.
    func firstLoss() async -> LeaseLoss? {
        await withTaskGroup { group in
            for part in parts { group.addTask { await part.record.verdict() } }
            for await loss in group where loss != nil {
                group.cancelAll()
                return loss
            }
            return nil
        }
    }

    /// Gives all parts the largest fencing token that one of them has, so that one number protects all resources.
    func agreeOnFencingToken() async throws(RedlockError) {
        let largest = parts.map(\.record.fence).max() ?? 0
        let error = await withTaskGroup { group in
            for part in parts where part.record.fence < largest {
                group.addTask {
                    do throws(RedlockError) { try await part.raise(to: largest) } catch { return error as RedlockError? }
                    return nil
                }
            }
            return await group.reduce(nil) { $0 ?? $1 }
        }
        if let error { throw error }
    }

    /// Tries again if a connection breaks just now, or if one of the nodes that have the key stands still. The extension gives it to others.
    private func raise(to fence: UInt64) async throws(RedlockError) {
        for _ in 0..<2 {
            do {
                return try await change(.raiseRequested(fence: fence))
            } catch  where error.isRetryable {}
            do { try await change(.extensionRequested(ttl: record.ttl)) } catch  where error.isRetryable {}
        }
        try await change(.raiseRequested(fence: fence))
    }
}
