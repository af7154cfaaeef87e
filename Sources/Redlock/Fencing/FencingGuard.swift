import RedlockCore
import Synchronization

/// The error of a fencing guard that rejects a read or write, because the resource has seen a larger fencing token.
///
/// Stop the work. Normally a later holder of the lock has used the resource. If new holders are rejected too, follow
/// <doc:Runbook#A-fence-refuses-every-holder>. An access without a fencing token is also rejected with this error.
public struct StaleFencingToken: Error, Sendable, Hashable, CustomStringConvertible {
    /// The name of the resource whose access was rejected.
    public let resource: String
    /// The fencing token of the rejected access; 0 if it had none.
    public let token: UInt64
    /// The largest fencing token that the resource has seen, if it is known.
    public let largest: UInt64?

    /// Creates the error, for a fencing guard of your own.
    public init(resource: String, token: UInt64, largest: UInt64?) {
        self.resource = resource
        self.token = token
        self.largest = largest
    }

    /// One line that says which access was rejected, and why.
    public var description: String {
        let access = "the access to \"\(Quoting.oneLine(resource))\""
        guard token > 0 else { return "\(access) came without a fencing token; take the lock exclusively, and with fencing" }
        let seen = largest.map { "\($0)" } ?? "a larger one"
        return "\(access) with fencing token \(token) is refused: \(seen) has been seen"
    }
}

/// Protects a resource in this process from writes of holders whose lease has ended.
///
/// The guard remembers the largest ``Redlock/Lease/fencingToken`` of each resource, and rejects smaller ones.
/// <doc:Fencing> explains why, and shows the same protection for Redis and SQL.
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

    private let fences = Mutex<[String: Fence]>([:])

    /// Creates a guard that has not seen any fencing token.
    public init() {}

    /// Runs `effect`, unless a later holder has already written to `resource`.
    ///
    /// No other write through this guard can happen between the check and the effect. A holder may write any number of
    /// times.
    ///
    /// - Parameters:
    ///   - resource: The name of the protected resource.
    ///   - token: The writer's ``Redlock/Lease/fencingToken``.
    ///   - effect: The write. It runs under the guard's mutex, so keep it short, and do not use the guard inside it.
    /// - Returns: The result of `effect`.
    /// - Throws: ``StaleFencingToken`` if a later holder has written, or if the token is 0; ``RedlockError`` with
    ///   `contended` if an async write to `resource` is running; and the error of `effect`.
    public func write<Result: Sendable>(
        _ resource: String, fencingToken token: UInt64, _ effect: () throws -> Result
    ) throws -> Result {
        try fences.withLock { fences in
            try fences[resource, default: Fence()].accept(resource, token)
            guard fences[resource]?.hasAsyncWrite != true else {
                throw RedlockError(
                    .contended, about: resource,
                    "an async write to \(.lockName) is under way; make this one async, too, so that it can wait")
            }
            return try effect()
        }
    }

    /// Runs an async `effect`, unless a later holder has already written to `resource`.
    ///
    /// Async writes to one resource run one at a time. A write that had to wait is checked again before it begins.
    ///
    /// - Parameters:
    ///   - resource: The name of the protected resource.
    ///   - token: The writer's ``Redlock/Lease/fencingToken``.
    ///   - effect: The write, which may suspend.
    /// - Returns: The result of `effect`.
    /// - Throws: ``StaleFencingToken`` if a later holder has written or is waiting to, or if the token is 0;
    ///   `CancellationError` if the task is cancelled while it waits; and the error of `effect`.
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
        try fences.withLock { fences in
            try fences[resource, default: Fence()].accept(resource, token)
            guard fences[resource]?.hasAsyncWrite == true else {
                fences[resource]?.hasAsyncWrite = true
                return nil
            }
            let (otherWriteEnds, waiter) = AsyncStream.makeStream(of: Void.self)
            fences[resource]?.waiters.append(waiter)
            return otherWriteEnds
        }
    }

    /// Marks the async write as ended, and wakes all waiting writes, which then compete to begin.
    private func endAsyncWrite(_ resource: String) {
        let waiters = fences.withLock { fences in
            fences[resource]?.hasAsyncWrite = false
            defer { fences[resource]?.waiters = [] }
            return fences[resource]?.waiters ?? []
        }
        for waiter in waiters { waiter.finish() }
    }

    /// Discards the largest token of a resource that is no longer written, to free the memory that the guard keeps for
    /// it.
    ///
    /// A stale writer that is still frozen can then write once more. So after the last write, wait for longer than any
    /// process can be frozen.
    public func forget(_ resource: String) {
        fences.withLock { fences in
            if fences[resource]?.hasAsyncWrite == true {
                // The entry stays, because the running write and its waiters need it.
                fences[resource]?.largest = 0
            } else {
                fences[resource] = nil
            }
        }
    }
}
