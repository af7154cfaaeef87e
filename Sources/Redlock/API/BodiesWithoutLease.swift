// Overloads for bodies that do not use their lease, so that nobody has to write `_ in`.
//
// These bodies take the empty tuple, `()`, which a closure need not name. If they took no parameter, Swift 6.3 would
// report every mistake in a body that does name its lease as "expects 0 arguments". CompilerMessageTests checks the
// messages.

extension Redlock {
    /// Acquires a lock, runs a closure that takes no parameters, and releases the lock.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``withLock(_:_:ttl:waiting:options:_:)-(String,_,_,_,_,(Redlock.Lease)->Result)``.
    @_disfavoredOverload
    public func withLock<Result>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withLock(resource, mode, ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Acquires locks on multiple resources, runs a closure that takes no parameters, and releases the locks.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``withLock(_:_:ttl:waiting:options:_:)-([String],_,_,_,_,(Redlock.Lease)->Result)``.
    @_disfavoredOverload
    public func withLock<Result>(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withLock(resources, mode, ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Runs a closure that takes no parameters under an exclusive lock, or returns nil if the lock is held.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``withLockIfAvailable(_:ttl:options:_:)-(String,_,_,(Redlock.Lease)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resource, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a closure that takes no parameters under a lock, or returns nil if the lock isn't available in the given
    /// mode.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``withLockIfAvailable(_:_:ttl:options:_:)-(String,_,_,_,(Redlock.Lease)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resource: String, _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resource, mode, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a closure that takes no parameters under multiple exclusive locks, or returns nil if any of them is held.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``withLockIfAvailable(_:ttl:options:_:)-([String],_,_,(Redlock.Lease)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resources: [String], ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resources, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a closure that takes no parameters under multiple locks, or returns nil if any of them isn't available in
    /// the given mode.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``withLockIfAvailable(_:_:ttl:options:_:)-([String],_,_,_,(Redlock.Lease)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resources: [String], _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resources, mode, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a short closure that takes no parameters under a lock, and lets it finish even if the lock is lost.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``withUninterruptedLock(_:_:ttl:waiting:options:_:)-(_,_,_,_,_,(Redlock.Lease)->Result)``.
    @_disfavoredOverload
    public func withUninterruptedLock<Result: ~Copyable>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, _ body: (()) async throws -> Result
    ) async throws -> Result {
        try await withUninterruptedLock(resource, mode, ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Joins a leader election, and runs a closure that takes no parameters each time this process is elected.
    ///
    /// For the parameters, errors and guarantees, see ``lead(_:ttl:options:_:)-(_,_,_,(Redlock.LeaderTerm)->Void)``.
    @_disfavoredOverload
    public func lead(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Void
    ) async throws {
        try await lead(resource, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a closure that takes no parameters once per period, in only one of the processes that make this call.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``every(_:_:offset:ttl:options:_:)-(_,_,_,_,_,(Redlock.JobRun)->Void)``.
    @_disfavoredOverload
    public func every(
        _ period: Duration, _ name: String, offset: Duration = .zero, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Void
    ) async throws(RedlockError) {
        try await every(period, name, offset: offset, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a closure that takes no parameters once per period, with limits on how late and how often it is attempted.
    ///
    /// For the parameters, errors and guarantees, see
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
    /// Acquires a permit, runs a closure that takes no parameters, and releases the permit.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``withPermit(ttl:waiting:options:_:)-(_,_,_,(RedlockSemaphore.Permit)->Result)``.
    @_disfavoredOverload
    public func withPermit<Result>(
        ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withPermit(ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Runs a closure that takes no parameters while holding a permit, or returns nil if no permit is available.
    ///
    /// For the parameters, errors and guarantees, see
    /// ``withPermitIfAvailable(ttl:options:_:)-(_,_,(RedlockSemaphore.Permit)->Result)``.
    @discardableResult @_disfavoredOverload
    public func withPermitIfAvailable<Result>(
        ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withPermitIfAvailable(ttl: ttl, options: options) { _ in try await body(()) }
    }
}
