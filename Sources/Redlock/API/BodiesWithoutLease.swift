// The same calls for bodies that need no lease, so that nobody has to write `_ in`.
//
// Their bodies take an empty value, `()`, which a closure need not name. If they took nothing, Swift 6.3 would answer every mistake in a body
// that does name its lease with "expects 0 arguments". CompilerMessageTests has the messages.

extension Redlock {
    /// Runs `body` while holding a lock.
    @_disfavoredOverload
    public func withLock<Result>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withLock(resource, mode, ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Runs `body` while holding the locks on all `resources`.
    @_disfavoredOverload
    public func withLock<Result>(
        _ resources: [String], _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withLock(resources, mode, ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Runs `body` if the lock is free.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resource, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs `body` if the lock is free, or can be shared.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resource: String, _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resource, mode, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs `body` if all `resources` are free.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resources: [String], ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resources, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs `body` if all `resources` are free, or can be shared.
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resources: [String], _ mode: LockMode, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withLockIfAvailable(resources, mode, ttl: ttl, options: options) { _ in try await body(()) }
    }

    /// Runs a short `body` while holding a lock, and lets it finish even if the lock is lost.
    @_disfavoredOverload
    public func withUninterruptedLock<Result: ~Copyable>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, _ body: (()) async throws -> Result
    ) async throws -> Result {
        try await withUninterruptedLock(resource, mode, ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Runs `body` whenever this process is elected.
    @_disfavoredOverload
    public func lead(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Void
    ) async throws {
        try await lead(resource, ttl: ttl, options: options) { _ in try await body(()) }
    }
}

extension RedlockSemaphore {
    /// Runs `body` while holding a permit.
    @_disfavoredOverload
    public func withPermit<Result>(
        ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withPermit(ttl: ttl, waiting: waiting, options: options) { _ in try await body(()) }
    }

    /// Runs `body` if a permit is free.
    @discardableResult @_disfavoredOverload
    public func withPermitIfAvailable<Result>(
        ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result? {
        try await withPermitIfAvailable(ttl: ttl, options: options) { _ in try await body(()) }
    }
}
