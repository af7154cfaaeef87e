extension Redlock {
    /// Runs `body` while holding a lock, and releases the lock when the body ends.
    ///
    /// The lease is extended while the body runs. If it can't be kept, the body's task is cancelled at ``Lease/mustStopBy``, while the lock
    /// is still valid. A local timer does that, so it works without a network.
    ///
    /// **Guaranteed:** it returns a result only if the body finished while the lease was valid, or if the body released the lease itself and
    /// continued without it. **Not guaranteed:** that a body stops if it ignores cancellation. For writes that must never come late, pass
    /// ``Lease/fencingToken`` to the storage.
    ///
    /// The body runs in its own task, on the caller's actor. Cancelling the caller cancels the body.
    ///
    /// - Parameters:
    ///   - resource: the name to lock.
    ///   - mode: whether to hold the lock alone, which is the default, or to share it: see <doc:Family>.
    ///   - ttl: how long the nodes keep the lock if this process dies: 10 ms to `maxTTL`. By default 30 s, or `maxTTL` if that is less.
    ///   - waiting: how long to wait for the lock. The default is ``RedlockConfiguration/waiting``.
    ///   - options: how the lease is kept. By default, it extends itself. Use `.reentrant` inside of another `withLock` on this resource.
    ///   - body: the work to do under the lock. It may leave out the parameter.
    /// - Returns: what the body returns.
    /// - Throws: what the body throws; the errors of ``acquire(_:_:ttl:waiting:options:)-(String,_,_,_,_)``; `lost` if the lease was lost
    ///   before the body finished; and `shutDown` if ``shutdown(grace:)`` cancelled the body. A body that fails after it was told to stop
    ///   always gives one of the last two, with the body's own error as ``RedlockError/underlyingError``.
    public func withLock<Result>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        let request = try request(resource, mode, ttl: ttl, waiting: waiting, options)
        return try await run(in: try await enter(request), body)
    }

    /// Runs `body` if the lock is free, and does nothing if it is taken.
    ///
    /// ```swift
    /// let rates = try await redlock.withLockIfAvailable("rates") { try await bank.rates() }
    /// ```
    ///
    /// It takes the lock as ``tryAcquire(_:_:ttl:options:)-(String,_,_,_)`` does, and keeps it as `withLock` does. In a condition, put the body
    /// in parentheses: `if let rates = try await redlock.withLockIfAvailable("rates", { … }) { … }`.
    ///
    /// - Returns: what the body returns; nil if the lock is taken. The body has not run then.
    /// - Throws: the same as `withLock`. `contended` is always an error of the body.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resource, .exclusive, ttl: ttl, options: options, body)
    }

    // The mode has no default, because Swift would take a body in parentheses for it.
    /// The same in a mode. With `.shared`, it runs `body` if nobody has the lock alone, or waits to have it alone.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resource: String, _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        let request = try request(resource, mode, ttl: ttl, options)
        if let scope = try reenter(request) { return try await run(in: scope, body) }
        guard let lease = try await tryAcquire(request) else { return nil }
        return try await run(in: try await enter(lease, options), body)
    }

    // This has a name of its own, because Swift would choose between overloads by what a closure captures. A small change of the body could
    // then lose its protection.
    /// Runs a short `body` while holding a lock, and lets it finish even if the lock is lost.
    ///
    /// Use it for work of a few milliseconds that would not stop halfway. It costs no task, and runs in the caller's. So the body may use and
    /// return values that are not `Sendable` or can't be copied. For longer work, use `withLock`, which cancels its body
    /// after a loss.
    ///
    /// ```swift
    /// let left = try await redlock.withUninterruptedLock("stock/42") { _ in try await stock.takeOne() }
    /// ```
    ///
    /// **Guaranteed:** the body begins only while the lease is valid, and this returns a result only if the lease was valid until the end.
    /// **Not guaranteed:** that the lock was held all the time if this throws `lost`. The work is done then, and another client may have
    /// worked at the same time. Pass ``Lease/fencingToken`` to the storage if that must not happen.
    ///
    /// - Parameters:
    ///   - resource: the name to lock.
    ///   - mode: whether to hold the lock alone, which is the default, or to share it: see <doc:Family>.
    ///   - ttl: how long the nodes keep the lock if this process dies: 10 ms to `maxTTL`. By default 30 s, or `maxTTL` if that is less.
    ///   - waiting: how long to wait for the lock. The default is ``RedlockConfiguration/waiting``.
    ///   - options: how the lease is kept. By default, it extends itself.
    ///   - body: the work to do under the lock.
    /// - Returns: what the body returns.
    /// - Throws: the same as `withLock`.
    public func withUninterruptedLock<Result: ~Copyable>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, _ body: (Lease) async throws -> Result
    ) async throws -> Result {
        let request = try request(resource, mode, ttl: ttl, waiting: waiting, options)
        let scope = try await enter(request)
        var result: Result?
        do {
            try await scope.run { result = try await body(scope.lease) }
        } catch {
            throw await leave(scope, after: error) ?? error
        }
        if let error = await leave(scope) { throw error }
        guard let result = result.take() else { preconditionFailure("the body returned nothing") }
        return result
    }
}
