/// Several resources at once, all or nothing.
extension Redlock {
    /// Runs `body` while holding the locks on all `resources`, and releases them when the body ends.
    ///
    /// ```swift
    /// try await redlock.withLock(["account/1", "account/2"]) { lease in
    ///     try await bank.transfer(from: 1, to: 2, fencingToken: lease.fencingToken)
    /// }
    /// ```
    ///
    /// **Guaranteed:** the same as with one resource. The body is cancelled as soon as one of the locks cannot be kept. One
    /// ``Lease/fencingToken`` is for all resources: it is larger than that of every earlier holder of any of them. Calls for overlapping
    /// resources never wait for each other forever, in whatever order the names are given.
    /// **Not guaranteed:** that nothing is locked while this waits. If another client holds one of the locks, this waits for them one after
    /// the other, in the order of their bytes, and keeps those that it has.
    ///
    /// - Parameters:
    ///   - resources: the names to lock, in any order. A name that is there twice counts once.
    ///   - mode: whether to hold the locks alone, which is the default, or to share them.
    ///   - ttl: how long the nodes keep the locks if this process dies: 10 ms to `maxTTL`. By default 30 s, or `maxTTL` if that is less.
    ///   - waiting: how long to wait for all of them together. The default is ``RedlockConfiguration/waiting``.
    ///   - options: how the leases are kept. They extend themselves in any case, because the first must outlast the wait for the last.
    ///   - body: the work to do under the locks.
    /// - Returns: what the body returns.
    /// - Throws: the same as `withLock` with one resource; `invalidConfiguration` if there is no name.
    public func withLock<Result>(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        let lease = try await acquire(resources, mode, ttl: ttl, waiting: waiting, options: options)
        return try await run(in: try await enter(lease, options), body)
    }

    /// Runs `body` if all `resources` are free, and does nothing if one is taken.
    ///
    /// - Returns: what the body returns; nil if one of the locks is taken. The body has not run then, and nothing is held.
    /// - Throws: the same as `withLock`. `contended` is always an error of the body.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resources: [String], ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resources, .exclusive, ttl: ttl, options: options, body)
    }

    /// The same in a mode: see <doc:Family>.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resources: [String], _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        guard let lease = try await tryAcquire(resources, mode, ttl: ttl, options: options) else { return nil }
        return try await run(in: try await enter(lease, options), body)
    }

    /// Waits for the locks on all `resources`, and takes them.
    ///
    /// This is `withLock` by hand: it guarantees the same, and the lease extends itself until you release it.
    public func acquire(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending
    ) async throws(RedlockError) -> Lease {
        var acquisition = try LockSetAcquisition(resources, mode, ttl: ttl, waiting: waiting, options: options, of: self)
        return try await acquisition.run(waits: true)
    }

    /// Tries once to take the locks on all `resources`, without waiting for them.
    ///
    /// If several calls ask at the same moment and each gets only some of its locks, they give those back and ask again until one has all.
    ///
    /// - Returns: a lease that extends itself until you release it, or nil if another client holds one of the locks. Nothing is held then.
    public func tryAcquire(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, options: LeaseOptions = .extending
    ) async throws(RedlockError) -> Lease? {
        var acquisition = try LockSetAcquisition(resources, mode, ttl: ttl, waiting: nil, options: options, of: self)
        do {
            return try await acquisition.run(waits: false)
        } catch  where error.code == .contended {
            return nil
        }
    }
}
