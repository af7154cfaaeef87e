// Overloads for bodies that do not use their lease, so that nobody has to write `_ in`.
//
// These bodies take the empty tuple, `()`, which a closure need not name. If they took no parameter, Swift 6.3 would
// report every mistake in a body that does name its lease as "expects 0 arguments". CompilerMessageTests checks the
// messages.

extension Redlock {
    /// Runs a `body` without parameters while holding a lock, and releases the lock when the body ends.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``withLock(_:_:ttl:waiting:options:_:)-(String,_,_,_,_,(Redlock.Lease)->Result)``.
    @_disfavoredOverload
    public func withLock<Result>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withLock(resource, mode, ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Runs a `body` without parameters while holding the locks on all `resources`, and then releases them.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``withLock(_:_:ttl:waiting:options:_:)-([String],_,_,_,_,(Redlock.Lease)->Result)``.
    @_disfavoredOverload
    public func withLock<Result>(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withLock(resources, mode, ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Runs a `body` without parameters under an exclusive lock if the lock is free, and otherwise returns nil.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``withLockIfAvailable(_:ttl:options:_:)-(String,_,_,(Redlock.Lease)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resource, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a `body` without parameters if the lock is available in the given mode, and otherwise returns nil.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``withLockIfAvailable(_:_:ttl:options:_:)-(String,_,_,_,(Redlock.Lease)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resource: String, _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resource, mode, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a `body` without parameters under exclusive locks if all `resources` are free, and otherwise returns nil.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``withLockIfAvailable(_:ttl:options:_:)-([String],_,_,(Redlock.Lease)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resources: [String], ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resources, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a `body` without parameters if all `resources` are available in the given mode, and otherwise returns nil.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``withLockIfAvailable(_:_:ttl:options:_:)-([String],_,_,_,(Redlock.Lease)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resources: [String], _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resources, mode, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a short `body` without parameters while holding a lock, and lets it finish even if the lock is lost.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``withUninterruptedLock(_:_:ttl:waiting:options:_:)-(_,_,_,_,_,(Redlock.Lease)->Result)``.
    @_disfavoredOverload
    public func withUninterruptedLock<Result: ~Copyable>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, _ body: (()) async throws -> Result
    ) async throws -> Result {
        try await withUninterruptedLock(resource, mode, ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Takes part in a leader election, and runs a `body` without parameters each time this process is elected.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``lead(_:ttl:options:_:)-(_,_,_,(Redlock.LeaderTerm)->Void)``.
    @_disfavoredOverload
    public func lead(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Void
    ) async throws {
        try await lead(resource, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a `body` without parameters once in each period, in one of the processes that make this call.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``every(_:_:offset:ttl:options:_:)-(_,_,_,_,_,(Redlock.JobRun)->Void)``.
    @_disfavoredOverload
    public func every(
        _ period: Duration, _ name: String, offset: Duration = .zero, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Void
    ) async throws(RedlockError) {
        try await every(period, name, offset: offset, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a `body` without parameters once in each period, within limits on how late and how often it is tried.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``every(_:_:offset:limits:ttl:options:_:)-(_,_,_,_,_,_,(Redlock.JobRun)->Void)``.
    @_disfavoredOverload
    public func every(
        _ period: Duration, _ name: String, offset: Duration = .zero, limits: JobLimits, ttl: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Void
    ) async throws(RedlockError) {
        try await every(period, name, offset: offset, limits: limits, ttl: ttl, options: options) { _ in try await body(()) }
    }
}

extension RedlockSemaphore {
    /// Runs a `body` without parameters while holding a permit, and releases the permit when the body ends.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``withPermit(ttl:waiting:options:_:)-(_,_,_,(RedlockSemaphore.Permit)->Result)``.
    @_disfavoredOverload
    public func withPermit<Result>(
        ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withPermit(ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Runs a `body` without parameters if a permit is free, and otherwise returns nil.
    ///
    /// The parameters, errors and guarantees are those of
    /// ``withPermitIfAvailable(ttl:options:_:)-(_,_,(RedlockSemaphore.Permit)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withPermitIfAvailable<Result>(
        ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withPermitIfAvailable(ttl: ttl, options: options) { _ in try await body(()) }
    }
}
