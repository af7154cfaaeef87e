import RedlockCore

extension Redlock {
    /// Who had a lock when a quorum of the nodes was asked.
    ///
    /// A name is the ``RedlockConfiguration/holderName`` of a client, and nil if it has none. Any program can store any
    /// name, so escape it before you show it.
    public enum LockStatus: Sendable, Hashable {
        /// Nobody held the lock. It may have been changing hands.
        case free
        /// One client held the lock exclusively, or another program's key had its name.
        case held(by: String?)
        /// One or more readers held the lock.
        case shared
        /// The named client had released the lock, but ``LeaseOptions/atLeast`` still kept it taken.
        case coolingDown(after: String?)
    }

    /// Reads whether a lock is held, and by whom. Nothing is written.
    ///
    /// ```swift
    /// if case .held(let name) = try await redlock.status(of: "import") { print("running on \(name ?? "some machine")") }
    /// ```
    ///
    /// **The answer may be stale** when you get it, and a dead holder shows until its ttl ends. Use it for people and
    /// dashboards. To work only if a lock is free, call `withLockIfAvailable`.
    ///
    /// - Parameter resource: The name of the lock.
    /// - Throws: `unreachable` in an outage, or if the answer depends on a node that is down; `cancelled`, `shutDown` or
    ///   `invalidConfiguration`.
    public func status(of resource: String) async throws(RedlockError) -> LockStatus {
        let key = try runtime.configuration.key(resource)
        return try await StatusReader(runtime: runtime, resource: resource).statuses(of: [key])[0]
    }
}

extension RedlockSemaphore {
    /// What a semaphore's permits were doing when a quorum of the nodes was asked. The counts add up to
    /// ``RedlockSemaphore/permits``.
    public struct Usage: Sendable, Hashable {
        /// How many permits had a holder, or were being handed to a waiting call.
        public let inUse: Int
        /// How many permits were released, but still kept taken by `atLeast`.
        public let coolingDown: Int
        /// How many permits nobody had.
        public let free: Int
    }

    /// Reads how many permits are in use, in all processes. Nothing is written.
    ///
    /// **The answer may be stale** when you get it, and a dead holder counts until its ttl ends. Use it for people and
    /// dashboards. To work only if a permit is free, call `withPermitIfAvailable`.
    ///
    /// - Throws: `unreachable` in an outage, or if the answer depends on a node that is down; `cancelled`, `shutDown` or
    ///   `invalidConfiguration`.
    public func usage() async throws(RedlockError) -> Usage {
        try validatePermits()
        let keys = try (0..<permits).map { slot throws(RedlockError) in try runtime.configuration.key(lockName(of: slot)) }
        let statuses = try await StatusReader(runtime: runtime, resource: name).statuses(of: keys)
        let free = statuses.count { $0 == .free }
        let coolingDown = statuses.count { if case .coolingDown = $0 { true } else { false } }
        return Usage(inUse: permits - free - coolingDown, coolingDown: coolingDown, free: free)
    }
}
