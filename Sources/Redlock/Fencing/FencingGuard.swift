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
        guard token > 0 else { return "\(access) came without a fencing token; take the lock exclusively, and with fencing" }
        let seen = largest.map { "\($0)" } ?? "a larger one"
        return "\(access) with fencing token \(token) is refused: \(seen) has been seen"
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
        /// Whether an async write is running. The mutex cannot be held across its suspensions, so this flag excludes
        /// others.
        var hasAsyncWrite = false
        /// The async writes that wait for the running one to end.
        var waiters: [AsyncStream<Void>.Continuation] = []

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
        while let otherWriteEnds = try beginAsyncWrite(resource, token) {
            for await _ in otherWriteEnds {}
            try Task.checkCancellation()
        }
        defer { endAsyncWrite(resource) }
        return try await effect()
    }

    /// Checks the token, and marks an async write as running.
    ///
    /// - Returns: nil if the write may begin. If another write is running, a stream that finishes when that write ends.
    private func beginAsyncWrite(_ resource: String, _ token: UInt64) throws -> AsyncStream<Void>? {
        let key = LockKey(resource)
        return try fences.withLock { fences in
            try fences[key, default: Fence()].accept(resource, token)
            guard fences[key]?.hasAsyncWrite == true else {
                fences[key]?.hasAsyncWrite = true
                return nil
            }
            let (otherWriteEnds, waiter) = AsyncStream.makeStream(of: Void.self)
            fences[key]?.waiters.append(waiter)
            return otherWriteEnds
        }
    }

    /// Marks the async write as ended, and wakes all waiting writes, which then compete to begin.
    private func endAsyncWrite(_ resource: String) {
        let key = LockKey(resource)
        let waiters = fences.withLock { fences in
            fences[key]?.hasAsyncWrite = false
            defer { fences[key]?.waiters = [] }
            return fences[key]?.waiters ?? []
        }
        for waiter in waiters { waiter.finish() }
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
