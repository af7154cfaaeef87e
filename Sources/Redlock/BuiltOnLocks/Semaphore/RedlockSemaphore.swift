import RedlockCore

/// A distributed counting semaphore, which limits the number of concurrent holders across any number of machines.
///
/// ```swift
/// let reports = redlock.semaphore("reports", permits: 3)
/// try await reports.withPermit(ttl: .seconds(10)) { permit in
///     try await render(on: printers[permit.slot])
/// }
/// ```
///
/// Each permit is an ordinary lock with a numbered name: `reports#0`, `reports#1` and `reports#2`. A permit therefore has
/// the guarantees of a lock, and its number belongs to its holder alone. For example, a process that holds a permit for
/// its whole lifetime can use ``Permit/slot`` as a unique worker number.
///
/// **Guaranteed:** there are never more than `permits` holders. If clients use different limits, the largest one applies.
/// To lower the limit, restart the clients one by one with the new value. It takes effect when the last client has it.
public final class RedlockSemaphore: Sendable {
    /// A permit that the caller holds: its number, and the lease on its lock.
    public struct Permit: Sendable {
        /// The number of the permit, from 0 to `permits - 1`. No two simultaneous holders have the same number.
        public let slot: Int
        /// The lease on the permit's lock, which has the permit's validity and fencing token.
        public let lease: Lease

        /// Releases the permit, so that another caller can acquire it. `withPermit` releases its permit automatically.
        public func release() async { await lease.release() }
    }

    /// The name of the semaphore, without the client's key prefix.
    public let name: String
    /// The number of permits, which is the maximum number of simultaneous holders.
    public let permits: Int

    let acquirer: LockAcquirer
    private let cache: SemaphoreCache
    /// This client's calls that are acquiring a permit, and what they know about the permits.
    let queue: PermitQueue
    /// Sends the commands of surveys.
    let poll: NodePoll
    let turnstile: Turnstile

    init(_ name: String, permits: Int, acquirer: LockAcquirer, cache: SemaphoreCache) {
        self.name = name
        self.permits = permits
        self.acquirer = acquirer
        self.cache = cache
        queue = PermitQueue(permits: permits)
        poll = NodePoll(on: acquirer.runtime.coordinators[0], timeout: acquirer.runtime.configuration.attemptTimeout, isUrgent: true)
        turnstile = Turnstile(of: name, permits: permits, in: acquirer.runtime, poll: poll)
    }

    deinit { cache.forget(name, permits: permits) }

    var runtime: ClientRuntime { acquirer.runtime }

    /// The name of the lock behind a permit, such as `reports#2`.
    func lockName(of slot: Int) -> String { SemaphoreNames.permit(slot, of: name) }

    func validatePermits() throws(RedlockError) {
        guard SemaphoreNames.permitCounts.contains(permits) else {
            throw RedlockError(.invalidConfiguration, "a semaphore cannot have \(permits) permits; use 1 to 1024", resource: name)
        }
    }

    /// Waits for a permit, runs `body` while holding it, and releases the permit when the body ends.
    ///
    /// If the permit's lease cannot be kept, the body's task is cancelled, as in `Redlock.withLock`.
    ///
    /// - Parameters:
    ///   - ttl: how long the nodes keep the permit if this process dies: 10 ms to `maxTTL`. By default 30 s, or `maxTTL` if that is less.
    ///   - waiting: how long to wait for a permit. The default is ``RedlockConfiguration/waiting``.
    ///   - options: how the lease is kept. By default, it extends itself.
    ///   - body: the work to do while holding the permit.
    /// - Returns: what the body returns.
    /// - Throws: what the body throws; the errors of ``acquire(ttl:waiting:options:)``, where `contended` means that all
    ///   permits are taken; `lost` if the permit was lost before the body finished; and `shutDown` if the client's
    ///   shutdown cancelled the body.
    public func withPermit<Result>(
        ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Permit) async throws -> Result
    ) async throws -> Result {
        try await run(with: try await acquire(ttl: ttl, waiting: waiting, options: options), options, body)
    }

    /// Runs `body` while holding a permit if one is free, and returns nil without waiting if all permits are taken.
    ///
    /// - Parameters:
    ///   - ttl: how long the nodes keep the permit if this process dies: 10 ms to `maxTTL`. By default 30 s, or `maxTTL` if that is less.
    ///   - options: how the lease is kept. By default, it extends itself.
    ///   - body: the work to do while holding the permit.
    /// - Returns: what the body returns, or nil if all permits are taken and the body did not run.
    /// - Throws: the errors of ``withPermit(ttl:waiting:options:_:)-(_,_,_,(RedlockSemaphore.Permit)->Result)``, except that `contended` can only come from the body.
    @discardableResult
    public func withPermitIfAvailable<Result>(
        ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Permit) async throws -> Result
    ) async throws -> Result? {
        guard let permit = try await tryAcquire(ttl: ttl, options: options) else { return nil }
        return try await run(with: permit, options, body)
    }

    /// Runs `body` under the permit's lease, and makes errors name the semaphore instead of the permit's lock.
    private func run<Result>(
        with permit: Permit, _ options: LeaseOptions, _ body: @escaping @Sendable (Permit) async throws -> Result
    ) async throws -> Result {
        let bodies = BodyRunner(runtime: runtime)
        do {
            let scope = try await bodies.enter(permit.lease, options)
            return try await bodies.run(in: scope) { _ in try await body(permit) }
        } catch let error as RedlockError where error.resource == permit.lease.resource {
            throw error.naming(name)
        }
    }

    /// Waits for a permit and acquires it. The caller must release it with ``Permit/release()``.
    ///
    /// While a permit is free and nobody waits, this takes one or two round trips. Otherwise, calls get permits in the
    /// order in which they were made, across all processes, unless that would leave permits idle.
    ///
    /// - Parameters:
    ///   - ttl: how long the nodes keep the permit if nobody extends or releases it: 10 ms to `maxTTL`. By default 30 s,
    ///     or `maxTTL` if that is less.
    ///   - waiting: how long to wait for a permit. The default is ``RedlockConfiguration/waiting``.
    ///   - options: how the lease is kept. By default, it extends itself until you release it. **If you pass a `ttl`, the
    ///     default is `.manual`**, and the lease is not extended.
    /// - Throws: `contended` if all permits are taken, `unreachable` without a quorum of nodes, `nested` if enclosing
    ///   `withPermit` calls hold all permits, `expired` (use a longer ttl), `cancelled`, `shutDown` or `invalidConfiguration`.
    public func acquire(
        ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Permit {
        try await PermitSearch.acquire(
            from: self, ttl: ttl, waiting: waiting, options: options ?? .usual(ttl: ttl), waitsForHolders: true)
    }

    /// Acquires a permit if one is free, without waiting for a holder. The caller must release it with ``Permit/release()``.
    ///
    /// - Parameters:
    ///   - ttl: how long the nodes keep the permit if nobody extends or releases it: 10 ms to `maxTTL`. By default 30 s,
    ///     or `maxTTL` if that is less.
    ///   - options: how the lease is kept. By default, it extends itself until you release it. **If you pass a `ttl`, the
    ///     default is `.manual`**, and the lease is not extended.
    /// - Returns: a permit, or nil if every permit had a holder during this call, or went to an earlier call.
    /// - Throws: the errors of ``acquire(ttl:waiting:options:)``, except `contended` and `nested`.
    public func tryAcquire(ttl: Duration? = nil, options: LeaseOptions? = nil) async throws(RedlockError) -> Permit? {
        do {
            return try await PermitSearch.acquire(
                from: self, ttl: ttl, waiting: nil, options: options ?? .usual(ttl: ttl), waitsForHolders: false)
        } catch  where error.code == .contended {
            return nil
        }
    }
}

extension Redlock {
    /// Returns the distributed semaphore with this name and number of permits.
    ///
    /// No command is sent until a permit is requested. Keep the semaphore for later calls: it remembers which permits were
    /// free, so that a call need not read them all.
    ///
    /// - Parameters:
    ///   - name: the name of the semaphore.
    ///   - permits: the maximum number of simultaneous holders: 1 to 1024. With any other number, acquiring a permit throws
    ///     `invalidConfiguration`.
    public func semaphore(_ name: String, permits: Int) -> RedlockSemaphore {
        semaphores.semaphore(name, permits: permits, acquirer: acquirer)
    }
}
