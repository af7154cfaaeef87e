// Deprecated names and overloads. Each one works, and forwards to its replacement.

extension Redlock {
    /// A deprecated form of `withLock` with `atLeast` and `reentrant` parameters. Set ``LeaseOptions/atLeast`` and
    /// ``LeaseOptions/reentrant-swift.property`` in `options` instead.
    @available(*, deprecated, message: "use options: .extending(atLeast: …) or .reentrant")
    @_disfavoredOverload  // so that calls without these parameters resolve to the current overload
    public func withLock<Result>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil, atLeast: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool = false,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        var options = options
        if let atLeast { options.atLeast = atLeast }
        options = options.turningOnReentrancy(if: reentrant)
        return try await withLock(resource, mode, ttl: ttl, waiting: waiting, options: options, body)
    }

    /// Runs a short closure under a lock, and lets it finish even if the lock is lost. Use `withUninterruptedLock`
    /// instead.
    @available(*, deprecated, renamed: "withUninterruptedLock(_:_:ttl:waiting:options:_:)")
    public func withLock<Result>(
        uninterrupted resource: String, _ mode: LockMode = .exclusive, ttl: Duration, waiting: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool = false, _ body: (Lease) async throws -> Result
    ) async throws -> Result {
        let options = options.turningOnReentrancy(if: reentrant)
        return try await withUninterruptedLock(resource, mode, ttl: ttl, waiting: waiting, options: options, body)
    }

    /// A deprecated form of `withLock` whose closure doesn't take the lease. Pass `options: .reentrant` instead of its
    /// `reentrant` argument.
    @available(*, deprecated, message: "use options: .reentrant")
    @_disfavoredOverload
    public func withLock<Result>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Result
    ) async throws -> Result {
        let options = options.turningOnReentrancy(if: reentrant)
        return try await withLock(resource, mode, ttl: ttl, waiting: waiting, options: options, body)
    }

    /// A deprecated form of `withUninterruptedLock`. Pass `options: .reentrant` instead of its `reentrant` argument.
    @available(*, deprecated, message: "use options: .reentrant")
    public func withUninterruptedLock<Result: ~Copyable>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool, _ body: (Lease) async throws -> Result
    ) async throws -> Result {
        let options = options.turningOnReentrancy(if: reentrant)
        return try await withUninterruptedLock(resource, mode, ttl: ttl, waiting: waiting, options: options, body)
    }

    /// A deprecated form of `withUninterruptedLock` whose closure doesn't take the lease. Pass `options: .reentrant`
    /// instead of its `reentrant` argument.
    @available(*, deprecated, message: "use options: .reentrant")
    @_disfavoredOverload
    public func withUninterruptedLock<Result: ~Copyable>(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions = .extending, reentrant: Bool, _ body: (()) async throws -> Result
    ) async throws -> Result {
        let options = options.turningOnReentrancy(if: reentrant)
        return try await withUninterruptedLock(resource, mode, ttl: ttl, waiting: waiting, options: options, body)
    }
}

extension LeaseOptions {
    fileprivate func turningOnReentrancy(if reentrant: Bool) -> LeaseOptions {
        var options = self
        options.reentrant = options.reentrant || reentrant
        return options
    }
}

extension Lease {
    /// Waits until the lease is lost and returns the reason, or returns nil if the lease is released. Use
    /// ``waitForLoss()`` instead.
    @available(*, deprecated, renamed: "waitForLoss()")
    public var loss: LeaseLoss? { get async { await waitForLoss() } }
}

extension Fenced {
    /// The fencing token as an `Int64`. Use `fencingToken` instead, which is also available as an `Int64`.
    @available(*, deprecated, renamed: "fencingToken")
    public var signedFencingToken: Int64 { fencingToken }
}

extension LeaderTerm {
    /// The fencing token of this term. Use ``fencingToken`` instead.
    @available(*, deprecated, renamed: "fencingToken")
    public var number: UInt64 { fencingToken }
}

extension Leader {
    /// The fencing token of the leader's term. Use ``fencingToken`` instead.
    @available(*, deprecated, renamed: "fencingToken")
    public var term: UInt64 { fencingToken }
}

extension RedlockConfiguration {
    /// The backoff between attempts when the client can't use a lock's wait queue. You don't need to tune it.
    @available(*, deprecated, message: "the defaults fit, so leave this out")
    public var retry: Retry {
        get { backoff }
        set { backoff = newValue }
    }
}

extension RedlockConfiguration.Connection {
    /// How long a node may leave requests unanswered before the client reconnects. Defaults to 5 s, and grows while the
    /// node is slow.
    @available(*, deprecated, message: "the default fits, so leave this out")
    public var stallTimeout: Duration {
        get { longestSilence }
        set { longestSilence = newValue }
    }

    /// The maximum number of unanswered requests for new locks per node. Defaults to 4096.
    @available(*, deprecated, message: "the default fits, so leave this out")
    public var inFlightLimit: Int {
        get { requestLimit }
        set { requestLimit = newValue }
    }
}
