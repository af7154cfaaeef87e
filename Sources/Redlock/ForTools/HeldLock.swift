package import RedlockCore

/// A snapshot of a lock that a client believes it holds, for the simulator's traces.
package struct HeldLock: Hashable, Sendable {
    package let key: LockKey
    package let token: LockToken
    package let validUntil: Instant
    package let fence: UInt64
    package let isShared: Bool
}

extension Redlock {
    /// The locks that this client believes it holds. Reads the coordinators' state without a hop to their event loops,
    /// so it is only for the simulator, which runs a client on one thread.
    package var heldLocks: [HeldLock] {
        runtime.coordinators.flatMap { coordinator in
            let records = coordinator.withState { Array($0.leases.all) } ?? []
            return records.compactMap { record -> HeldLock? in
                guard let holding = record.loopState.machine.holding else { return nil }
                return HeldLock(
                    key: record.key, token: holding.token, validUntil: holding.validUntil, fence: holding.fence,
                    isShared: record.isShared)
            }
        }
    }
}
