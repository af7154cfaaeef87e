package import RedlockCore

/// A lock that a client takes for its own.
package struct HeldLock: Hashable, Sendable {
    package let key: LockKey
    package let token: LockToken
    package let validUntil: Instant
    package let fence: UInt64
    package let isShared: Bool
}

extension Redlock {
    /// The locks that this client holds. Only for a simulator, which runs a client on one thread.
    package var heldLocks: [HeldLock] {
        coordinators.flatMap { coordinator in
            (coordinator.withState { Array($0.leases.all) } ?? []).compactMap { record in
                record.runtime.machine.holding.map {
                    HeldLock(key: record.key, token: $0.token, validUntil: $0.validUntil, fence: $0.fence, isShared: record.isShared)
                }
            }
        }
    }
}
