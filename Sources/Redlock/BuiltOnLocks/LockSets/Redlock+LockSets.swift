// Locking several resources at once, all or none. `LockSetAcquisition` has the algorithm.

extension Redlock {
    /// Acquires locks on multiple resources, runs a closure, and releases the locks when the closure finishes.
    ///
    /// ```swift
    /// try await redlock.withLock(["account/1", "account/2"]) { lease in
    ///     try await bank.transfer(from: 1, to: 2, fencingToken: lease.fencingToken)
    /// }
    /// ```
    ///
    /// **Guaranteed:** everything that `withLock` guarantees for a single resource. The closure is cancelled as soon as
    /// any one of the locks can't be kept. A single ``Lease/fencingToken`` covers all of the resources, and is higher
    /// than the token of every earlier holder of any of them. Calls with overlapping resources never deadlock,
    /// regardless of the order in which you list the names.
    ///
    /// **Not guaranteed:** atomic acquisition. If another client holds one of the locks, the call waits for that lock
    /// while keeping the locks whose names come before it in byte order.
    ///
    /// Establishing the single fencing token costs a second round trip. `waiting` and `waitingForNodes` apply to the
    /// call as a whole, not separately to each lock. ``LeaseOptions/maximumHold`` and ``LeaseOptions/atLeast`` count
    /// from the moment that the call holds all of its locks.
    ///
    /// - Parameters:
    ///   - resources: The names of up to 100,000 locks, in any order. Duplicates are ignored.
    ///   - mode: `.exclusive` (the default) or `.shared`, for all of the locks.
    ///   - ttl: How long the nodes keep the locks if this process crashes, from 10 ms to `maxTTL`. Defaults to 30 s, or
    ///     to `maxTTL` if that is less.
    ///   - waiting: The total time to wait for all of the locks. Defaults to ``RedlockConfiguration/waiting``.
    ///   - options: The lease options. The leases always renew automatically, because the first lock must stay valid
    ///     while the call waits for the last.
    ///   - body: The closure to run while holding the locks. It receives a single lease that covers all of them.
    /// - Returns: The closure's result.
    /// - Throws: The same errors as `withLock` for a single resource, including `lost` after the closure has done its
    ///   work. Also `invalidConfiguration` if `resources` is empty or has too many names.
    public func withLock<Result>(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        let lease = try await acquire(resources, mode, ttl: ttl, waiting: waiting, options: options)
        let scope = try await bodies.enter(lease, options)
        return try await bodies.run(in: scope, body)
    }

    /// Runs a closure under exclusive locks on multiple resources, or returns nil without waiting if any of them is
    /// held.
    ///
    /// - Parameters:
    ///   - resources: The names of up to 100,000 locks, in any order. Duplicates are ignored.
    ///   - ttl: How long the nodes keep the locks if this process crashes. Defaults to 30 s, or to `maxTTL` if that is
    ///     less.
    ///   - options: The lease options. The leases always renew automatically.
    ///   - body: The closure to run while holding the locks.
    /// - Returns: The closure's result, or nil if any of the locks isn't available. In that case, the closure doesn't
    ///   run, and you hold none of the locks.
    /// - Throws: The same errors as `withLock`, including `lost` after the closure has done its work. This method
    ///   throws `contended` only if the closure does.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resources: [String], ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resources, .exclusive, ttl: ttl, options: options, body)
    }

    /// Runs a closure under locks on multiple resources, or returns nil without waiting if any of them isn't available
    /// in the given mode.
    ///
    /// - Parameters:
    ///   - resources: The names of up to 100,000 locks, in any order. Duplicates are ignored.
    ///   - mode: `.exclusive` or `.shared`, for all of the locks. See <doc:LockTypes>.
    ///   - ttl: How long the nodes keep the locks if this process crashes. Defaults to 30 s, or to `maxTTL` if that is
    ///     less.
    ///   - options: The lease options. The leases always renew automatically.
    ///   - body: The closure to run while holding the locks.
    /// - Returns: The closure's result, or nil if any of the locks isn't available. In that case, the closure doesn't
    ///   run, and you hold none of the locks.
    /// - Throws: The same errors as `withLock`, including `lost` after the closure has done its work. This method
    ///   throws `contended` only if the closure does.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resources: [String], _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        guard let lease = try await tryAcquire(resources, mode, ttl: ttl, options: options) else { return nil }
        let scope = try await bodies.enter(lease, options)
        return try await bodies.run(in: scope, body)
    }

    /// Acquires locks on multiple resources, waiting for them if necessary, and returns a single lease that you must
    /// release.
    ///
    /// **Guaranteed:** if the call returns, you hold all of the locks. If it throws, you hold none. Calls with
    /// overlapping resources never deadlock, and a single ``Lease/fencingToken`` covers all of the resources.
    ///
    /// **Not guaranteed:** atomic acquisition. The call may hold some of the locks while it waits for the others.
    ///
    /// - Parameters:
    ///   - resources: The names of up to 100,000 locks, in any order. Duplicates are ignored.
    ///   - mode: `.exclusive` (the default) or `.shared`, for all of the locks.
    ///   - ttl: How long the nodes keep the locks if this process crashes. Defaults to 30 s, or to `maxTTL` if that is
    ///     less.
    ///   - waiting: The total time to wait for all of the locks. Defaults to ``RedlockConfiguration/waiting``.
    ///   - options: The lease options. The leases always renew automatically.
    /// - Returns: A lease that covers all of the locks.
    /// - Throws: The same errors as ``acquire(_:_:ttl:waiting:options:)-(String,_,_,_,_)``. Also `invalidConfiguration`
    ///   if `resources` is empty or has too many names.
    public func acquire(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending
    ) async throws(RedlockError) -> Lease {
        var acquisition = try LockSetAcquisition(resources, mode, ttl: ttl, waiting: waiting, options: options, from: acquirer)
        return try await acquisition.run(waitsForHolders: true)
    }

    /// Tries to acquire locks on multiple resources without waiting for their holders, and returns a single lease that
    /// covers all of them.
    ///
    /// If concurrent calls each acquire only some of their locks, they release those locks and retry until one call
    /// succeeds, for up to two attempt timeouts.
    ///
    /// - Parameters:
    ///   - resources: The names of up to 100,000 locks, in any order. Duplicates are ignored.
    ///   - mode: `.exclusive` (the default) or `.shared`, for all of the locks.
    ///   - ttl: How long the nodes keep the locks if this process crashes. Defaults to 30 s, or to `maxTTL` if that is
    ///     less.
    ///   - options: The lease options. The leases always renew automatically.
    /// - Returns: A lease that renews automatically until you release it, or nil if any of the locks is held. If the
    ///   result is nil, you hold none of the locks.
    /// - Throws: The same errors as ``acquire(_:_:ttl:waiting:options:)-([String],_,_,_,_)``, except `contended` and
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
