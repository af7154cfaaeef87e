extension Redlock {
    /// Runs `body` while holding a lock, and releases the lock when the body ends.
    ///
    /// The lease is extended automatically while the body runs, whether or not you pass a `ttl`. If the lease cannot
    /// be kept, the body's task is cancelled at ``Lease/mustStopBy``, while the lock is still valid. A local timer does
    /// that, so it works without a network.
    ///
    /// The body runs in a task of its own, on the caller's actor if it captures that actor or that is a global one.
    /// Cancelling the caller cancels the body.
    ///
    /// A body that stops early must throw, because a result that it returns in time counts as a success. Cancellation
    /// ends a `for await` loop without an error, so follow such a loop with `try Task.checkCancellation()`.
    ///
    /// > Important: `lost` can be thrown after the body has done all of its work, if the lease ended before the body
    /// > returned. The error means that the work was not protected, not that it did not happen. Retry only work that is
    /// > safe to repeat.
    ///
    /// **Guaranteed:** the body is cancelled before another client can get the lock, with the exceptions below. The
    /// call returns a result only if the body finished while the lease was valid, or if the body released the lease
    /// itself and continued without it.
    ///
    /// **Not guaranteed:** cancellation in time after a forced release. `redlock release --force` frees the lock at
    /// once, and the holder notices only at its next extension. Nor can a body be stopped in time if it ignores
    /// cancellation, or if its process is frozen. For writes that must never come late, pass ``Lease/fencingToken`` to
    /// the storage.
    ///
    /// - Parameters:
    ///   - resource: The name to lock.
    ///   - mode: Whether to hold the lock exclusively, which is the default, or to share it: see <doc:LockTypes>.
    ///   - ttl: How long the nodes keep the lock if this process dies: 10 ms to `maxTTL`. By default 30 s, or `maxTTL`
    ///     if that is less. The ttl does not limit how long the body may run.
    ///   - waiting: How long to wait for the lock. The default is ``RedlockConfiguration/waiting``. Keep it plus the
    ///     body within 80 % of your request timeout.
    ///   - options: How the lease is kept. By default, it extends itself. Use `.reentrant` inside another `withLock` on
    ///     the same resource.
    ///   - body: The work to do under the lock. It receives the lease, and may omit that parameter.
    /// - Returns: The result of `body`.
    /// - Throws: The error of `body`; the errors of ``acquire(_:_:ttl:waiting:options:)-(String,_,_,_,_)``; `lost` if
    ///   the lease was lost before the body finished; and `shutDown` if ``shutdown(grace:)`` cancelled the body. If the
    ///   body fails after it was told to stop, the call always throws one of the last two, with the body's error as
    ///   ``RedlockError/underlyingError``.
    public func withLock<Result>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        let request = try acquirer.request(resource, mode, ttl: ttl, waiting: waiting, options)
        let scope = try await bodies.acquireScope(for: request, from: acquirer)
        return try await bodies.run(in: scope, body)
    }

    /// Runs `body` under an exclusive lock if the lock is free, and returns nil without waiting if it has a holder.
    ///
    /// ```swift
    /// let rates = try await redlock.withLockIfAvailable("rates") { try await bank.rates() }
    /// ```
    ///
    /// The call acquires the lock as ``tryAcquire(_:_:ttl:options:)-(String,_,_,_)`` does. It then extends the lease
    /// and cancels the body as `withLock` does, with the same guarantees. In a condition, put the body inside the
    /// parentheses: `if let rates = try await redlock.withLockIfAvailable("rates", { … }) { … }`.
    ///
    /// - Parameters:
    ///   - resource: The name to lock.
    ///   - ttl: How long the nodes keep the lock if this process dies. By default 30 s, or `maxTTL` if that is less.
    ///   - options: How the lease is kept. By default, it extends itself, whether or not you pass a `ttl`.
    ///   - body: The work to do under the lock.
    /// - Returns: The result of `body`, or nil if the lock has a holder, in which case the body has not run.
    /// - Throws: The errors of `withLock`, including `lost` after the body has done its work. A `contended` error
    ///   always comes from the body.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resource, .exclusive, ttl: ttl, options: options, body)
    }

    // `mode` has no default, because Swift would match a body inside the parentheses to that parameter.
    /// Runs `body` if the lock is available in the given mode, and returns nil without waiting if it is not.
    ///
    /// - Parameters:
    ///   - resource: The name to lock.
    ///   - mode: Whether to hold the lock exclusively or to share it. A shared lock is available unless another client
    ///     holds it exclusively or waits to do so.
    ///   - ttl: How long the nodes keep the lock if this process dies. By default 30 s, or `maxTTL` if that is less.
    ///   - options: How the lease is kept. By default, it extends itself, whether or not you pass a `ttl`.
    ///   - body: The work to do under the lock.
    /// - Returns: The result of `body`, or nil if the lock is not available, in which case the body has not run.
    /// - Throws: The errors of `withLock`, including `lost` after the body has done its work. A `contended` error
    ///   always comes from the body.
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resource: String, _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result? {
        let request = try acquirer.request(resource, mode, ttl: ttl, options)
        if let scope = try bodies.reentrantScope(for: request) { return try await bodies.run(in: scope, body) }
        guard let lease = try await acquirer.tryAcquire(request) else {
            acquirer.nesting.warnIfRefusedByOwnLock(request)
            return nil
        }
        let scope = try await bodies.enter(lease, options)
        return try await bodies.run(in: scope, body)
    }

    // This is not an overload of `withLock`, because Swift would choose between the two by what the closure captures. A
    // small change to a body could then silently turn off its cancellation.
    /// Runs a short `body` while holding a lock, and lets the body finish even if the lock is lost.
    ///
    /// Use it for work of a few milliseconds that would not stop halfway anyway. The body runs in the caller's task,
    /// which saves creating one, and lets it use and return values that are not `Sendable` or not copyable. For longer
    /// work, use `withLock`, which cancels its body after a loss. Cancelling the caller interrupts this body too.
    ///
    /// ```swift
    /// let left = try await redlock.withUninterruptedLock("stock/42") { _ in try await stock.takeOne() }
    /// ```
    ///
    /// **Guaranteed:** the body begins only while the lease is valid, and the call returns a result only if the lease
    /// was valid until the body ended or released it.
    ///
    /// **Not guaranteed:** mutual exclusion, if the call throws `lost` after the body has run. The work is done then,
    /// and another client may have worked at the same time. Pass ``Lease/fencingToken`` to the storage if that must not
    /// happen.
    ///
    /// - Parameters:
    ///   - resource: The name to lock.
    ///   - mode: Whether to hold the lock exclusively, which is the default, or to share it: see <doc:LockTypes>.
    ///   - ttl: How long the nodes keep the lock if this process dies: 10 ms to `maxTTL`. By default 30 s, or `maxTTL`
    ///     if that is less.
    ///   - waiting: How long to wait for the lock. The default is ``RedlockConfiguration/waiting``. Keep it plus the
    ///     body within 80 % of your request timeout.
    ///   - options: How the lease is kept. By default, it extends itself, whether or not you pass a `ttl`.
    ///   - body: The work to do under the lock.
    /// - Returns: The result of `body`.
    /// - Throws: The error of `body`; the errors of ``acquire(_:_:ttl:waiting:options:)-(String,_,_,_,_)``; and `lost`
    ///   or `shutDown` if the lease ended before the body finished, or if the body failed after it was told to stop.
    public func withUninterruptedLock<Result: ~Copyable>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, _ body: (Lease) async throws -> Result
    ) async throws -> Result {
        let request = try acquirer.request(resource, mode, ttl: ttl, waiting: waiting, options)
        let scope = try await bodies.acquireScope(for: request, from: acquirer)
        // The result leaves through a variable, because `scope.run` cannot return a noncopyable value.
        var result: Result?
        do {
            try await scope.run { result = try await body(scope.lease) }
        } catch {
            throw await bodies.closeScope(scope, after: error) ?? error
        }
        if let error = await bodies.closeScope(scope) { throw error }
        guard let result = result.take() else { preconditionFailure("the body returned nothing") }
        return result
    }
}
