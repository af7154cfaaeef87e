import RedlockCore
import Synchronization

/// The error that a fencing guard throws when it rejects a read or write, because the resource has already seen a
/// higher fencing token.
///
/// Stop the work when you get this error. It usually means that a later holder of the lock has already used the
/// resource. If new holders are rejected too, follow <doc:Runbook#A-fence-rejects-every-holder>. A guard also throws
/// this error for an access without a fencing token.
public struct StaleFencingToken: Error, Sendable, Hashable, CustomStringConvertible {
    /// The name of the resource whose access was rejected.
    public let resource: String
    /// The fencing token of the rejected access, or 0 if it had none.
    public let token: UInt64
    /// The highest fencing token that the resource has seen, if known.
    public let largest: UInt64?

    /// Creates the error, for use in your own fencing guard.
    public init(resource: String, token: UInt64, largest: UInt64?) {
        self.resource = resource
        self.token = token
        self.largest = largest
    }

    /// A single line that describes which access was rejected, and why.
    public var description: String {
        let access = "the access to \"\(Quoting.oneLine(resource))\""
        guard token > 0 else { return "\(access) came without a fencing token; acquire the lock exclusively, and with fencing" }
        let seen = largest.map { "\($0)" } ?? "a larger one"
        return "\(access) with fencing token \(token) is rejected: \(seen) has been seen"
    }
}

/// Protects a resource within this process from stale writes by holders whose lease has ended.
///
/// The guard remembers the highest ``Redlock/Lease/fencingToken`` for each resource, and rejects lower tokens.
/// <doc:Fencing> explains why this is necessary, and shows how to protect data in Redis and SQL databases.
///
/// ```swift
/// let guardian = FencingGuard()
/// try guardian.write("orders/42", fencingToken: lease.fencingToken) { file.append(line) }
/// ```
public final class FencingGuard: Sendable {
    /// What a `FencingGuard` keeps for one resource: the largest fencing token, and the running and waiting async
    /// writes.
    private struct Fence {
        /// The largest fencing token accepted so far.
        var largest: UInt64 = 0
        /// Async writes run in the order of their tickets. Waking only the next one keeps the cost of a write independent of
        /// how many wait.
        private var nextTicket = 0
        /// The ticket of the async write that is running; `nextTicket` if there is none.
        private var turn = 0
        /// The async writes that wait for their turn, by ticket.
        private var waiters: [Int: AsyncStream<Void>.Continuation] = [:]

        /// Whether an async write is running. The mutex cannot be held across its suspensions, so this excludes others.
        var hasAsyncWrite: Bool { turn < nextTicket }

        /// Adds an async write.
        ///
        /// - Returns: its ticket and, if it must wait, a stream that finishes when its turn begins.
        mutating func join() -> (ticket: Int, wait: AsyncStream<Void>?) {
            defer { nextTicket += 1 }
            guard hasAsyncWrite else { return (nextTicket, nil) }
            let (wait, waiter) = AsyncStream.makeStream(of: Void.self)
            waiters[nextTicket] = waiter
            return (nextTicket, wait)
        }

        /// Removes an async write that has ended, or has stopped waiting.
        ///
        /// - Returns: the waiter whose turn begins, if any.
        mutating func leave(_ ticket: Int) -> AsyncStream<Void>.Continuation? {
            guard ticket == turn else {
                waiters[ticket] = nil
                return nil
            }
            repeat { turn += 1 } while hasAsyncWrite && waiters[turn] == nil
            // An entry can stay for ever, so it must not keep the storage of a long queue.
            if !hasAsyncWrite { waiters = [:] }
            return waiters.removeValue(forKey: turn)
        }

        /// Records `token` as the largest so far, or throws if it is 0 or smaller than the largest.
        mutating func accept(_ resource: String, _ token: UInt64) throws(StaleFencingToken) {
            guard token > 0, token >= largest else { throw StaleFencingToken(resource: resource, token: token, largest: largest) }
            largest = token
        }
    }

    private let fences = Mutex<[LockKey: Fence]>([:])

    /// Creates a guard that has not seen any fencing token.
    public init() {}

    /// Runs `effect`, unless a later holder has already written to `resource`.
    ///
    /// The check and the write are atomic with respect to other writes through this guard. A holder can write any
    /// number of times.
    ///
    /// - Parameters:
    ///   - resource: The name of the protected resource.
    ///   - token: The writer's ``Redlock/Lease/fencingToken``.
    ///   - effect: A closure that performs the write. It runs under the guard's mutex, so keep it short, and don't call
    ///     the guard from inside it.
    /// - Returns: The result of `effect`.
    /// - Throws: ``StaleFencingToken`` if a later holder has written or the token is 0. ``RedlockError`` with
    ///   `contended` if an async write to `resource` is in progress. Any error from `effect`.
    public func write<Result: Sendable>(
        _ resource: String, fencingToken token: UInt64, _ effect: () throws -> Result
    ) throws -> Result {
        let key = LockKey(resource)
        return try fences.withLock { fences in
            try fences[key, default: Fence()].accept(resource, token)
            guard fences[key]?.hasAsyncWrite != true else {
                throw RedlockError(
                    .contended, about: resource,
                    "an async write to \(.lockName) is under way; make this one async, too, so that it can wait")
            }
            return try effect()
        }
    }

    /// Runs an async `effect`, unless a later holder has already written to `resource`.
    ///
    /// Async writes to the same resource run one at a time. If a write has to wait, its token is checked again before
    /// it starts.
    ///
    /// - Parameters:
    ///   - resource: The name of the protected resource.
    ///   - token: The writer's ``Redlock/Lease/fencingToken``.
    ///   - effect: A closure that performs the write, and may suspend.
    /// - Returns: The result of `effect`.
    /// - Throws: ``StaleFencingToken`` if a later holder has written or is waiting to write, or if the token is 0.
    ///   `CancellationError` if the task is cancelled while it waits. Any error from `effect`.
    @_disfavoredOverload  // so that a synchronous effect needs no `await`
    public func write<Result>(
        _ resource: String, fencingToken token: UInt64, _ effect: () async throws -> Result
    ) async throws -> Result {
        let key = LockKey(resource)
        let (ticket, wait) = try fences.withLock { fences in
            try fences[key, default: Fence()].accept(resource, token)
            return fences[key, default: Fence()].join()
        }
        defer { fences.withLock { $0[key]?.leave(ticket) }?.finish() }
        if let wait {
            // Cancellation also ends this loop, before the write's turn.
            for await _ in wait {}
            try Task.checkCancellation()
            try fences.withLock { try $0[key, default: Fence()].accept(resource, token) }
        }
        return try await effect()
    }

    /// Discards the highest token for a resource that you no longer write to, which frees the memory that the guard
    /// uses for it.
    ///
    /// Once the token is discarded, the guard accepts a stale write from an earlier holder that was stalled. After the
    /// last write, wait longer than any process can stall before you call this method.
    public func forget(_ resource: String) {
        let key = LockKey(resource)
        fences.withLock { fences in
            if fences[key]?.hasAsyncWrite == true {
                // The entry stays, because the running write and its waiters need it.
                fences[key]?.largest = 0
            } else {
                fences[key] = nil
            }
        }
    }
}
