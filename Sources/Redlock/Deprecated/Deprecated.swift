// Names that have a better one now. They go on working.

extension Redlock {
    /// The same with ``LeaseOptions/atLeast`` and ``LeaseOptions/reentrant-swift.property`` as parameters.
    @available(*, deprecated, message: "use options: .extending(atLeast: …) or .reentrant")
    @_disfavoredOverload  // so that calls without these parameters are not of this one
    public func withLock<Result>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil, atLeast: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool = false,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        var options = options
        if let atLeast { options.atLeast = atLeast }
        return try await withLock(resource, mode, ttl: ttl, waiting: waiting, options: options.with(reentrant), body)
    }

    /// The former name of `withUninterruptedLock`.
    @available(*, deprecated, renamed: "withUninterruptedLock(_:_:ttl:waiting:options:_:)")
    public func withLock<Result>(
        uninterrupted resource: String, _ mode: LockMode = .exclusive, ttl: Duration, waiting: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool = false, _ body: (Lease) async throws -> Result
    ) async throws -> Result {
        try await withUninterruptedLock(resource, mode, ttl: ttl, waiting: waiting, options: options.with(reentrant), body)
    }

    /// The same for a body that needs no lease.
    @available(*, deprecated, message: "use options: .reentrant")
    @_disfavoredOverload
    public func withLock<Result>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        try await withLock(resource, mode, ttl: ttl, waiting: waiting, options: options.with(reentrant), body)
    }

    /// The same with ``LeaseOptions/reentrant-swift.property`` as a parameter.
    @available(*, deprecated, message: "use options: .reentrant")
    public func withUninterruptedLock<Result: ~Copyable>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool, _ body: (Lease) async throws -> Result
    ) async throws -> Result {
        try await withUninterruptedLock(resource, mode, ttl: ttl, waiting: waiting, options: options.with(reentrant), body)
    }

    /// The same for a body that needs no lease.
    @available(*, deprecated, message: "use options: .reentrant")
    @_disfavoredOverload
    public func withUninterruptedLock<Result: ~Copyable>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool, _ body: (()) async throws -> Result
    ) async throws -> Result {
        try await withUninterruptedLock(resource, mode, ttl: ttl, waiting: waiting, options: options.with(reentrant), body)
    }
}

extension LeaseOptions {
    fileprivate func with(_ reentrant: Bool) -> LeaseOptions {
        var options = self
        options.reentrant = options.reentrant || reentrant
        return options
    }
}

extension Lease {
    /// The former name of ``waitForLoss()``.
    @available(*, deprecated, renamed: "waitForLoss()")
    public var loss: LeaseLoss? { get async { await waitForLoss() } }
}

extension Fenced {
    /// The ``fencingToken`` as a signed number.
    @available(*, deprecated, renamed: "fencingToken")
    public var signedFencingToken: Int64 { fencingToken }
}

extension LeaderTerm {
    /// The former name of ``fencingToken``.
    @available(*, deprecated, renamed: "fencingToken")
    public var number: UInt64 { fencingToken }
}

extension Leader {
    /// The former name of ``fencingToken``.
    @available(*, deprecated, renamed: "fencingToken")
    public var term: UInt64 { fencingToken }
}

extension RedlockConfiguration {
    /// The waits between attempts, if the client cannot stand in line for a lock. The defaults fit.
    @available(*, deprecated, message: "the defaults fit, so leave this out")
    public var retry: Retry {
        get { backoff }
        set { backoff = newValue }
    }
}

extension RedlockConfiguration.Connection {
    /// How long a node may leave requests unanswered before the client reconnects. 5 s by default, and longer while it is slow.
    @available(*, deprecated, message: "the default fits, so leave this out")
    public var stallTimeout: Duration {
        get { longestSilence }
        set { longestSilence = newValue }
    }

    /// How many requests for new locks may wait for one node. 4096 by default.
    @available(*, deprecated, message: "the default fits, so leave this out")
    public var inFlightLimit: Int {
        get { requestLimit }
        set { requestLimit = newValue }
    }
}
