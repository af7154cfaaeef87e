// Locking several resources at once, all or none. `LockSetAcquisition` has the algorithm.

extension Redlock {
    /// Runs `body` while holding the locks on all `resources`, and releases them when the body ends.
    ///
    /// ```swift
    /// try await redlock.withLock(["account/1", "account/2"]) { lease in
    ///     try await bank.transfer(from: 1, to: 2, fencingToken: lease.fencingToken)
    /// }
    /// ```
    ///
    /// **Guaranteed:** everything that `withLock` guarantees for one resource. The body is cancelled as soon as any of
    /// the locks cannot be kept. One ``Lease/fencingToken`` covers all resources: it is larger than the token of every
    /// earlier holder of any of them. Calls for overlapping resources never deadlock, in whatever order the names are
    /// given.
    ///
    /// **Not guaranteed:** that nothing is locked while the call waits. If another client holds one of the locks, the
    /// call waits for it, and meanwhile keeps those whose names come before it by their bytes.
    ///
    /// - Parameters:
    ///   - resources: Up to 100,000 names to lock, in any order. Duplicates count once.
    ///   - mode: Whether to hold the locks exclusively, which is the default, or to share them.
    ///   - ttl: How long the nodes keep the locks if this process dies: 10 ms to `maxTTL`. By default 30 s, or `maxTTL`
    ///     if that is less.
    ///   - waiting: How long to wait for all locks together. The default is ``RedlockConfiguration/waiting``.
    ///   - options: How the leases are kept. They always extend themselves, because the first lock must outlast the
    ///     wait for the last.
    ///   - body: The work to do under the locks. It receives one lease that stands for all of them.
    /// - Returns: The result of `body`.
    /// - Throws: The errors of `withLock` for one resource, including `lost` after the body has done its work; and
    ///   `invalidConfiguration` if `resources` is empty or has too many names.
    public func withLock<Result>(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        let lease = try await acquire(resources, mode, ttl: ttl, waiting: waiting, options: options)
        let scope = try await bodies.enter(lease, options)
        return try await bodies.run(in: scope, body)
    }

    /// Runs `body` under exclusive locks if all `resources` are free, and returns nil without waiting if one has a
    /// holder.
    ///
    /// - Parameters:
    ///   - resources: Up to 100,000 names to lock, in any order. Duplicates count once.
    ///   - ttl: How long the nodes keep the locks if this process dies. By default 30 s, or `maxTTL` if that is less.
    ///   - options: How the leases are kept. They always extend themselves.
    ///   - body: The work to do under the locks.
    /// - Returns: The result of `body`, or nil if a lock has a holder. The body has not run then, and nothing is held.
    /// - Throws: The errors of `withLock`, including `lost` after the body has done its work. A `contended` error
    ///   always comes from the body.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resources: [String], ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resources, .exclusive, ttl: ttl, options: options, body)
    }

    /// Runs `body` if all `resources` are available in the given mode, and returns nil without waiting if one is not.
    ///
    /// - Parameters:
    ///   - resources: Up to 100,000 names to lock, in any order. Duplicates count once.
    ///   - mode: Whether to hold the locks exclusively or to share them: see <doc:LockTypes>.
    ///   - ttl: How long the nodes keep the locks if this process dies. By default 30 s, or `maxTTL` if that is less.
    ///   - options: How the leases are kept. They always extend themselves.
    ///   - body: The work to do under the locks.
    /// - Returns: The result of `body`, or nil if a lock is not available. The body has not run then, and nothing is
    ///   held.
    /// - Throws: The errors of `withLock`, including `lost` after the body has done its work. A `contended` error
    ///   always comes from the body.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resources: [String], _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        guard let lease = try await tryAcquire(resources, mode, ttl: ttl, options: options) else { return nil }
        let scope = try await bodies.enter(lease, options)
        return try await bodies.run(in: scope, body)
    }

    /// Acquires the locks on all `resources`, waiting for them if necessary, and returns one lease that you must
    /// release.
    ///
    /// Unlike a lease on a single resource, this lease extends itself until you release it, even if you pass a `ttl`.
    ///
    /// **Guaranteed:** the call holds all locks when it returns, and none when it throws. Calls for overlapping
    /// resources never deadlock, and one ``Lease/fencingToken`` covers all resources.
    ///
    /// **Not guaranteed:** that nothing is locked while the call waits.
    ///
    /// - Parameters:
    ///   - resources: Up to 100,000 names to lock, in any order. Duplicates count once.
    ///   - mode: Whether to hold the locks exclusively, which is the default, or to share them.
    ///   - ttl: How long the nodes keep the locks if this process dies. By default 30 s, or `maxTTL` if that is less.
    ///   - waiting: How long to wait for all locks together. The default is ``RedlockConfiguration/waiting``.
    ///   - options: How the leases are kept. They always extend themselves.
    /// - Returns: One lease that stands for all of the locks.
    /// - Throws: The errors of ``acquire(_:_:ttl:waiting:options:)-(String,_,_,_,_)``, and `invalidConfiguration`
    ///   if `resources` is empty or has too many names.
    public func acquire(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending
    ) async throws(RedlockError) -> Lease {
        var acquisition = try LockSetAcquisition(resources, mode, ttl: ttl, waiting: waiting, options: options, from: acquirer)
        return try await acquisition.run(waitsForHolders: true)
    }

    /// Tries to acquire the locks on all `resources` without waiting for their holders, and returns one lease for all.
    ///
    /// If concurrent calls each get only some of their locks, they release those and retry, for up to two attempt
    /// timeouts, until one call has all.
    ///
    /// - Parameters:
    ///   - resources: Up to 100,000 names to lock, in any order. Duplicates count once.
    ///   - mode: Whether to hold the locks exclusively, which is the default, or to share them.
    ///   - ttl: How long the nodes keep the locks if this process dies. By default 30 s, or `maxTTL` if that is less.
    ///   - options: How the leases are kept. They always extend themselves.
    /// - Returns: A lease that extends itself until you release it, or nil if a lock has a holder. Nothing is held
    ///   then.
    /// - Throws: The errors of ``acquire(_:_:ttl:waiting:options:)-([String],_,_,_,_)``, except `contended` and
    ///   `nested`.
    public func tryAcquire(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, options: LeaseOptions = .extending
    ) async throws(RedlockError) -> Lease? {
        do {
            return try await acquireWithoutWaiting(resources, mode, ttl: ttl, options: options)
        } catch  where error.code == .contended {
            return nil
        }
    }

    /// Acquires several locks as `tryAcquire` does, but throws the `contended` error of the lock that was in the way.
    package func acquireWithoutWaiting(
        _ resources: [String], _ mode: LockMode, ttl: Duration?, options: LeaseOptions
    ) async throws(RedlockError) -> Lease {
        var acquisition = try LockSetAcquisition(resources, mode, ttl: ttl, waiting: nil, options: options, from: acquirer)
        return try await acquisition.run(waitsForHolders: false)
    }
}
