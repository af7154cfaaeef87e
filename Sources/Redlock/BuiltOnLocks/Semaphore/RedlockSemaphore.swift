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
/// Each permit is an ordinary lock with a numbered name, such as `reports#0`, `reports#1` and `reports#2`. A permit
/// therefore has the same guarantees as a lock, and no two holders have the same number at the same time. For example,
/// a process that holds a permit for its whole lifetime can use ``Permit/slot`` as a unique worker ID.
///
/// **Guaranteed:** there are never more than `permits` holders. If clients use different limits, the highest limit
/// applies. To lower the limit, restart the clients one at a time with the new value. The new limit takes effect once
/// every client uses it.
///
/// Waiters receive permits in FIFO order. A waiting client that crashes or stalls delays the others by at most 5 s,
/// unless round trips exceed 250 ms. The order depends on an internal lock, whose name starts with the semaphore's name
/// and `#`. A client whose ACL user can't access that lock's keys, or can't run `EXISTS`, still gets permits, but not
/// in order.
///
/// A call that ends without a permit doesn't prove that all permits were held simultaneously. It only shows that each
/// permit either had a holder at some point during the call, or was given to an earlier caller.
public final class RedlockSemaphore: Sendable {
    /// A permit that you hold, consisting of its number and the lease on its lock.
    public struct Permit: Sendable {
        /// The number of the permit, from 0 to `permits - 1`. No two concurrent holders have the same number.
        public let slot: Int
        /// The lease on the permit's lock, which provides the permit's validity and fencing token.
        public let lease: Lease

        /// Releases the permit, so that another caller can acquire it. `withPermit` releases its permit automatically.
        public func release() async { await lease.release() }
    }

    /// The name of the semaphore, without the client's key prefix.
    public let name: String
    /// The number of permits, which is the maximum number of concurrent holders.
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

    /// Acquires a permit, runs a closure, and releases the permit when the closure finishes.
    ///
    /// If the permit's lease can't be renewed, the closure's task is cancelled, as with `Redlock.withLock`.
    ///
    /// - Parameters:
    ///   - ttl: How long the nodes keep the permit if this process crashes, from 10 ms to `maxTTL`. Defaults to 30 s,
    ///     or to `maxTTL` if that is less.
    ///   - waiting: How long to wait for a permit. Defaults to ``RedlockConfiguration/waiting``.
    ///   - options: The lease options. By default, the lease renews automatically.
    ///   - body: The closure to run while holding the permit.
    /// - Returns: The closure's result.
    /// - Throws: Any error from the closure, and the same errors as ``acquire(ttl:waiting:options:)``, where
    ///   `contended` means that all permits are held. Also `lost` if the permit was lost before the closure finished,
    ///   and `shutDown` if the client's shutdown cancelled the closure.
    public func withPermit<Result>(
        ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Permit) async throws -> Result
    ) async throws -> Result {
        try await run(with: try await acquire(ttl: ttl, waiting: waiting, options: options), options, body)
    }

    /// Runs a closure while holding a permit, or returns nil without waiting if all permits are held.
    ///
    /// - Parameters:
    ///   - ttl: How long the nodes keep the permit if this process crashes, from 10 ms to `maxTTL`. Defaults to 30 s,
    ///     or to `maxTTL` if that is less.
    ///   - options: The lease options. By default, the lease renews automatically.
    ///   - body: The closure to run while holding the permit.
    /// - Returns: The closure's result, or nil if all permits are held. In that case, the closure doesn't run.
    /// - Throws: The same errors as ``withPermit(ttl:waiting:options:_:)-(_,_,_,(RedlockSemaphore.Permit)->Result)``.
    ///   This method throws `contended` only if the closure does.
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
        } catch let error as RedlockError where permit.lease.resource.hasSameBytes(as: error.resource) {
            throw error.naming(name)
        }
    }

    /// Acquires a permit, waiting for one if necessary. You must release it with ``Permit/release()``.
    ///
    /// If a permit is available and nobody is waiting, the call takes one or two round trips. Otherwise, waiters
    /// acquire permits in FIFO order across all processes, unless that would leave permits unused.
    ///
    /// - Parameters:
    ///   - ttl: How long the nodes keep the permit unless it is renewed or released, from 10 ms to `maxTTL`. Defaults
    ///     to 30 s, or to `maxTTL` if that is less.
    ///   - waiting: How long to wait for a permit. Defaults to ``RedlockConfiguration/waiting``.
    ///   - options: The lease options. By default, the lease renews automatically until you release it.
    /// - Throws: `contended` if all permits are held, `unreachable` if too few nodes can vote, and `nested` if
    ///   enclosing `withPermit` calls hold all permits. Also `expired` (use a longer TTL), `cancelled`, `shutDown` or
    ///   `invalidConfiguration`.
    public func acquire(
        ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Permit {
        try await PermitSearch.acquire(
            from: self, ttl: ttl, waiting: waiting, options: options ?? .extending, waitsForHolders: true)
    }

    /// Acquires a permit if one is available, without waiting for a holder. You must release it with
    /// ``Permit/release()``.
    ///
    /// - Parameters:
    ///   - ttl: How long the nodes keep the permit unless it is renewed or released, from 10 ms to `maxTTL`. Defaults
    ///     to 30 s, or to `maxTTL` if that is less.
    ///   - options: The lease options. By default, the lease renews automatically until you release it.
    /// - Returns: A permit, or nil if every permit was either held during this call or given to an earlier call.
    /// - Throws: The same errors as ``acquire(ttl:waiting:options:)``, except `contended` and `nested`.
    public func tryAcquire(ttl: Duration? = nil, options: LeaseOptions? = nil) async throws(RedlockError) -> Permit? {
        do {
            return try await PermitSearch.acquire(
                from: self, ttl: ttl, waiting: nil, options: options ?? .extending, waitsForHolders: false)
        } catch  where error.code == .contended {
            return nil
        }
    }
}

extension Redlock {
    /// Returns the distributed semaphore with the given name and number of permits.
    ///
    /// The client sends nothing to the nodes until you request a permit. Reuse the returned semaphore, because it
    /// remembers which permits were available, so later calls don't have to read them all.
    ///
    /// - Parameters:
    ///   - name: The name of the semaphore.
    ///   - permits: The maximum number of concurrent holders, from 1 to 1024. With any other number, acquiring a permit
    ///     throws `invalidConfiguration`.
    public func semaphore(_ name: String, permits: Int) -> RedlockSemaphore {
        semaphores.semaphore(name, permits: permits, acquirer: acquirer)
    }
}
