import RedlockCore
import Synchronization

/// Lets a limited number of holders work at the same time, on any number of machines.
///
/// ```swift
/// let reports = redlock.semaphore("reports", permits: 3)
/// try await reports.withPermit(ttl: .seconds(10)) { permit in
///     try await render(on: printers[permit.slot])
/// }
/// ```
///
/// Each permit is an ordinary lock with a number: `reports#0`, `reports#1` and `reports#2`. So it has the same guarantees, and its number
/// belongs to its holder alone. A process that holds a permit for as long as it runs has a worker number of its own.
///
/// **Guaranteed:** never more than `permits` holders. If clients use different limits, the largest one applies. To lower the limit, restart
/// the clients one after the other. The new limit holds when the last one has it.
public final class RedlockSemaphore: Sendable {
    /// One of the permits, and the lease on it.
    public struct Permit: Sendable {
        /// The number of the permit, from 0. No other holder has the same one.
        public let slot: Int
        /// The lease on the permit.
        public let lease: Lease

        /// Gives the permit back. `withPermit` does that by itself.
        public func release() async { await lease.release() }
    }

    /// The name of the semaphore, without the key prefix.
    public let name: String
    /// How many may hold a permit at the same time.
    public let permits: Int

    let redlock: Redlock
    /// The calls of this process that want a permit.
    let line: PermitQueue
    let poll: NodePoll

    init(_ name: String, permits: Int, of redlock: Redlock) {
        self.name = name
        self.permits = permits
        self.redlock = redlock
        line = PermitQueue(permits: permits)
        poll = NodePoll(on: redlock.coordinators[0], timeout: redlock.configuration.attemptTimeout)
    }

    deinit { redlock.forget(SemaphoreID(name: name, permits: permits)) }

    /// Runs `body` while holding a permit, and gives the permit back when the body ends.
    ///
    /// - Parameters:
    ///   - ttl: how long the nodes keep the permit if this process dies: 10 ms to `maxTTL`. By default 30 s, or `maxTTL` if that is less.
    ///   - waiting: how long to wait for a permit. The default is ``RedlockConfiguration/waiting``.
    ///   - options: how the lease is kept. By default, it extends itself.
    ///   - body: the work to do.
    /// - Returns: what the body returns.
    /// - Throws: the same as `withLock`. `contended` means that all permits are taken.
    public func withPermit<Result>(
        ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Permit) async throws -> Result
    ) async throws -> Result {
        try await run(with: try await acquire(ttl: ttl, waiting: waiting, options: options), options, body)
    }

    /// Runs `body` if a permit is free, and does nothing if all are taken.
    ///
    /// - Returns: what the body returns; nil if all permits are taken. The body has not run then.
    /// - Throws: the same as `withPermit`. `contended` is always an error of the body.
    @discardableResult
    public func withPermitIfAvailable<Result>(
        ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (Permit) async throws -> Result
    ) async throws -> Result? {
        guard let permit = try await tryAcquire(ttl: ttl, options: options) else { return nil }
        return try await run(with: permit, options, body)
    }

    private func run<Result>(
        with permit: Permit, _ options: LeaseOptions, _ body: @escaping @Sendable (Permit) async throws -> Result
    ) async throws -> Result {
        do {
            return try await redlock.run(in: try await redlock.enter(permit.lease, options)) { _ in try await body(permit) }
        } catch let error as RedlockError where error.resource == permit.lease.resource {
            throw error.naming(name, insteadOf: permit.lease.resource)
        }
    }

    /// Waits for a permit and takes it.
    ///
    /// While any permit is free, this takes one or two round trips. Otherwise, the calls of one process get permits in the order in which
    /// they asked. The first of them stands in line for a few permits, and looks now and then whether another one is free.
    ///
    /// The lease extends itself until you release it. If you give a `ttl`, the default for `options` is `.manual`.
    public func acquire(
        ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Permit {
        try await PermitSearch.run(self, ttl: ttl, waiting: waiting, options: options ?? .usual(ttl: ttl), waits: true)
    }

    /// Takes a permit if one is free, without waiting for one.
    ///
    /// - Returns: a permit, or nil if every permit had a holder during this call, or went to a call that asked earlier.
    public func tryAcquire(ttl: Duration? = nil, options: LeaseOptions? = nil) async throws(RedlockError) -> Permit? {
        do {
            return try await PermitSearch.run(self, ttl: ttl, waiting: nil, options: options ?? .usual(ttl: ttl), waits: false)
        } catch  where error.code == .contended {
            return nil
        }
    }
}

/// Calls for the same semaphore share what they know, also if each makes it anew.
struct SemaphoreID: Hashable {
    let name: String
    let permits: Int
}

struct WeakSemaphore {
    weak var value: RedlockSemaphore?
}

extension Redlock {
    /// Makes a semaphore. It costs nothing until a permit is asked for. Keep it, because it remembers which permit was free.
    ///
    /// - Parameters:
    ///   - name: the name of the semaphore.
    ///   - permits: how many may hold a permit at the same time: 1 to 1000. With another number, asking for a permit throws
    ///     `invalidConfiguration`.
    public func semaphore(_ name: String, permits: Int) -> RedlockSemaphore {
        let id = SemaphoreID(name: name, permits: permits)
        return semaphores.withLock { semaphores in
            if let semaphore = semaphores[id]?.value { return semaphore }
            let semaphore = RedlockSemaphore(name, permits: permits, of: self)
            semaphores[id] = WeakSemaphore(value: semaphore)
            return semaphore
        }
    }

    /// The semaphore is gone. If another one has its name already, later calls only share less.
    func forget(_ id: SemaphoreID) { semaphores.withLock { $0[id] = nil } }
}
