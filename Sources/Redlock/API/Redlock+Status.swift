import RedlockCore

extension Redlock {
    /// The state of a lock, as reported by a quorum of nodes.
    ///
    /// Each name is a client's ``RedlockConfiguration/holderName``, or nil if that client has none. Escape names before
    /// you display them, because any program can store any text as a name.
    public enum LockStatus: Sendable, Hashable {
        /// Nobody held the lock. It may have been passing from one holder to the next.
        case free
        /// One client held the lock exclusively, or another program's key had the same name.
        case held(by: String?)
        /// One or more readers held the lock.
        case shared
        /// The named client had released the lock, but the lock was still in a cooldown set by
        /// ``LeaseOptions/atLeast``.
        case coolingDown(after: String?)
    }

    /// Returns whether a lock is held, and by whom. This call writes nothing to the nodes.
    ///
    /// ```swift
    /// if case .held(let name) = try await redlock.status(of: "import") { print("running on \(name ?? "some machine")") }
    /// ```
    ///
    /// **The result may already be stale** when you receive it, and a crashed holder is reported until its TTL expires.
    /// Use it only for display, such as in dashboards. To do work only if a lock is available, call
    /// `withLockIfAvailable`.
    ///
    /// - Parameter resource: The name of the lock. A semaphore's name isn't the name of a lock, so use
    ///   ``RedlockSemaphore/usage()`` for a semaphore.
    /// - Throws: `unreachable` during an outage, or if the result depends on a node that is down. Also `cancelled`,
    ///   `shutDown` or `invalidConfiguration`.
    public func status(of resource: String) async throws(RedlockError) -> LockStatus {
        let key = try runtime.configuration.key(resource)
        return try await StatusReader(runtime: runtime, resource: resource).statuses(of: [key])[0]
    }
}

extension RedlockSemaphore {
    /// The state of a semaphore's permits, as reported by a quorum of nodes. The counts add up to
    /// ``RedlockSemaphore/permits``.
    public struct Usage: Sendable, Hashable {
        /// The number of permits that were held, or were being handed to a waiter.
        public let inUse: Int
        /// The number of permits that had been released, but were still in a cooldown set by `atLeast`.
        public let coolingDown: Int
        /// The number of available permits.
        public let free: Int
    }

    /// Returns how many permits are in use across all processes. This call writes nothing to the nodes.
    ///
    /// **The result may already be stale** when you receive it, and a crashed holder is counted until its TTL expires.
    /// Use it only for display, such as in dashboards. To do work only if a permit is available, call
    /// `withPermitIfAvailable`.
    ///
    /// - Throws: `unreachable` during an outage, or if the result depends on a node that is down. Also `cancelled`,
    ///   `shutDown` or `invalidConfiguration`.
    public func usage() async throws(RedlockError) -> Usage {
        try validatePermits()
        let keys = try (0..<permits).map { slot throws(RedlockError) in try runtime.configuration.key(lockName(of: slot)) }
        let statuses = try await StatusReader(runtime: runtime, resource: name).statuses(of: keys)
        let free = statuses.count { $0 == .free }
        let coolingDown = statuses.count { if case .coolingDown = $0 { true } else { false } }
        return Usage(inUse: permits - free - coolingDown, coolingDown: coolingDown, free: free)
    }
}
