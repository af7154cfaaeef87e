// Compiler hints for names that people try first. These declarations are not stubs or unfinished features.
//
// Each one is marked `unavailable`, so code that uses it does not compile, and the compiler's message names the API to
// use instead. The `fatalError()` bodies only satisfy the type checker, and can never run. CompilerMessageTests checks
// the messages.
//
// A hint appears only if the rest of the call is right, so each one accepts more than the real API: `some Collection`
// stands for one name or an array of names. A hint that shares its name with a real method requires `timeout`, so no
// valid call can resolve to it.

extension Redlock {
    /// The hint that `lock` is called `acquire`.
    @available(*, unavailable, renamed: "acquire(_:)")
    public func lock(_ resource: String) async throws(RedlockError) -> Lease { fatalError() }

    /// The hint that the ttl belongs to `withLock` or `acquire`, and not to the client.
    @available(*, unavailable, message: "use Redlock(nodes:), and give the ttl to withLock or acquire")
    public convenience init(nodes: [String], ttl: Duration) throws(RedlockError) { fatalError() }
}

extension RedlockError {
    /// The hint that a wait which times out throws `contended` or `unreachable`, depending on the cause.
    @available(*, unavailable, message: "use .contended if another client has the lock, and .unreachable if too few nodes answer")
    public static var timedOut: Code { fatalError() }
}

extension Redlock {
    /// The hint that the `timeout` of `withLock` is called `waiting`.
    @available(*, unavailable, message: "use waiting: to limit the wait, and ttl: for how long a lock outlives its holder")
    public func withLock<Result>(
        _ resource: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        timeout: Duration, options: LeaseOptions = .extending,
        _ body: (Lease) async throws -> Result
    ) async throws -> Result { fatalError() }

    /// The hint for `timeout` in `withLock` with a body without parameters.
    @available(*, unavailable, message: "use waiting: to limit the wait, and ttl: for how long a lock outlives its holder")
    @_disfavoredOverload
    public func withLock<Result>(
        _ resource: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        timeout: Duration, options: LeaseOptions = .extending,
        _ body: (()) async throws -> Result
    ) async throws -> Result { fatalError() }

    /// The hint that the `timeout` of `withUninterruptedLock` is called `waiting`.
    @available(*, unavailable, message: "use waiting: to limit the wait, and ttl: for how long a lock outlives its holder")
    public func withUninterruptedLock<Result>(
        _ resource: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        timeout: Duration, options: LeaseOptions = .extending,
        _ body: (Lease) async throws -> Result
    ) async throws -> Result { fatalError() }

    /// The hint for `timeout` in `withUninterruptedLock` with a body without parameters.
    @available(*, unavailable, message: "use waiting: to limit the wait, and ttl: for how long a lock outlives its holder")
    @_disfavoredOverload
    public func withUninterruptedLock<Result>(
        _ resource: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        timeout: Duration, options: LeaseOptions = .extending,
        _ body: (()) async throws -> Result
    ) async throws -> Result { fatalError() }

    /// The hint that `withLockIfAvailable` does not wait.
    @available(*, unavailable, message: "this call does not wait; use withLock with waiting:, and catch RedlockError.contended")
    @discardableResult
    public func withLockIfAvailable<Result>(
        _ resource: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil, timeout: Duration,
        options: LeaseOptions = .extending,
        _ body: (Lease) async throws -> Result
    ) async throws -> Result? { fatalError() }

    /// The hint for `timeout` in `withLockIfAvailable` with a body without parameters.
    @available(*, unavailable, message: "this call does not wait; use withLock with waiting:, and catch RedlockError.contended")
    @discardableResult @_disfavoredOverload
    public func withLockIfAvailable<Result>(
        _ resource: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil, timeout: Duration,
        options: LeaseOptions = .extending,
        _ body: (()) async throws -> Result
    ) async throws -> Result? { fatalError() }

    /// The hint that the `timeout` of `acquire` is called `waiting`.
    @available(*, unavailable, message: "use waiting: to limit the wait, and ttl: for how long a lock outlives its holder")
    public func acquire(
        _ resource: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        timeout: Duration, options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Lease { fatalError() }

    /// The hint that `tryAcquire` does not wait.
    @available(*, unavailable, message: "this call does not wait; use acquire with waiting:, and catch RedlockError.contended")
    public func tryAcquire(
        _ resource: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil,
        timeout: Duration, options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Lease? { fatalError() }

    /// The hint that `tryWithLock` is called `withLockIfAvailable`.
    @available(*, unavailable, message: "use withLockIfAvailable, which returns nil at once if the lock has a holder")
    @discardableResult
    public func tryWithLock<Result>(
        _ resource: some Collection, ttl: Duration? = nil, waiting: Duration? = nil,
        timeout: Duration? = nil, options: LeaseOptions = .extending,
        _ body: (Lease) async throws -> Result
    ) async throws -> Result? { fatalError() }

    /// The hint for `tryWithLock` with a body without parameters.
    @available(*, unavailable, message: "use withLockIfAvailable, which returns nil at once if the lock has a holder")
    @discardableResult @_disfavoredOverload
    public func tryWithLock<Result>(
        _ resource: some Collection, ttl: Duration? = nil, waiting: Duration? = nil,
        timeout: Duration? = nil, options: LeaseOptions = .extending,
        _ body: (()) async throws -> Result
    ) async throws -> Result? { fatalError() }

    /// The hint that `withLock` takes a list, in place of `withLocks`.
    @available(*, unavailable, message: "use withLock, which also takes an array of resources")
    public func withLocks<Result>(
        _ resources: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        timeout: Duration? = nil, options: LeaseOptions = .extending,
        _ body: (Lease) async throws -> Result
    ) async throws -> Result { fatalError() }

    /// The hint for `withLocks` with a body without parameters.
    @available(*, unavailable, message: "use withLock, which also takes an array of resources")
    @_disfavoredOverload
    public func withLocks<Result>(
        _ resources: some Collection, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        timeout: Duration? = nil, options: LeaseOptions = .extending,
        _ body: (()) async throws -> Result
    ) async throws -> Result { fatalError() }

    /// The hint that `withSemaphore` is called `withPermit`. Without the unlabeled `count`, Swift 6.3 fails to produce
    /// a diagnostic for labels other than `permits`.
    @available(*, unavailable, message: "use semaphore(name, permits: count).withPermit { … }")
    public func withSemaphore<Result>(
        _ name: String, _ count: Int = 1, permits: Int = 1, ttl: Duration? = nil, waiting: Duration? = nil,
        _ body: (RedlockSemaphore.Permit) async throws -> Result
    ) async throws -> Result { fatalError() }

    /// The hint for `withSemaphore` with a body without parameters.
    @available(*, unavailable, message: "use semaphore(name, permits: count).withPermit { … }")
    @_disfavoredOverload
    public func withSemaphore<Result>(
        _ name: String, _ count: Int = 1, permits: Int = 1, ttl: Duration? = nil, waiting: Duration? = nil,
        _ body: (()) async throws -> Result
    ) async throws -> Result { fatalError() }
}

extension RedlockSemaphore {
    /// The hint that the `timeout` of `withPermit` is called `waiting`.
    @available(*, unavailable, message: "use waiting: to limit the wait, and ttl: for how long a lock outlives its holder")
    public func withPermit<Result>(
        ttl: Duration? = nil, waiting: Duration? = nil, timeout: Duration, options: LeaseOptions = .extending,
        _ body: (Permit) async throws -> Result
    ) async throws -> Result { fatalError() }

    /// The hint for `timeout` in `withPermit` with a body without parameters.
    @available(*, unavailable, message: "use waiting: to limit the wait, and ttl: for how long a lock outlives its holder")
    @_disfavoredOverload
    public func withPermit<Result>(
        ttl: Duration? = nil, waiting: Duration? = nil, timeout: Duration, options: LeaseOptions = .extending,
        _ body: (()) async throws -> Result
    ) async throws -> Result { fatalError() }

    /// The hint that the `timeout` of `acquire` is called `waiting`.
    @available(*, unavailable, message: "use waiting: to limit the wait, and ttl: for how long a lock outlives its holder")
    public func acquire(
        ttl: Duration? = nil, waiting: Duration? = nil, timeout: Duration, options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Permit { fatalError() }
}

extension Lease {
    /// The hint that `token` is called `fencingToken`.
    @available(*, unavailable, renamed: "fencingToken")
    public var token: UInt64 { fatalError() }
}
