import Logging
import RedlockCore
import RedlockNode
import Synchronization

/// Detects self-deadlock: a body that requests the lock which its own `withLock` holds.
///
/// If the body's own task makes the request, the deadlock is certain, and the call throws `nested` at once. If a task
/// that the body started makes it, the body may or may not be waiting for that task. Such a call waits as usual, and
/// only if it times out is its `contended` replaced with `nested`.
struct NestingCheck {
    /// How long a reader waits inside its own lock before that is logged. A body that does not await it has usually ended by then.
    private static let readerPatience = Nanoseconds.seconds(1)

    let runtime: ClientRuntime

    /// Throws `nested` if an enclosing `withLock` holds the lock and is certainly waiting for this call.
    func refuseNesting(_ request: LockRequest) throws(RedlockError) {
        guard let scope = holder(of: request), scope.isSurelyWaiting else { return }
        try Self.refuseUpgrade(scope.lease, request)
        let advice =
            request.options.reentrant
            ? ".reentrant is for calls with a closure and one name, so lock only the other names here, or all of them outside"
            : "use withLock(options: .reentrant), or start a Task for work that should wait"
        throw RedlockError(
            .nested, about: request.resource,
            "this task already holds \(.lockName) and would wait for itself forever; \(advice)")
    }

    /// Throws `nested` if the holder of a shared lease requests exclusive access. Two holders that both tried to
    /// upgrade would wait for each other forever.
    static func refuseUpgrade(_ lease: Lease, _ request: LockRequest) throws(RedlockError) {
        guard lease.mode == .shared, request.mode == .exclusive else { return }
        throw RedlockError(
            .nested, about: request.resource,
            "this task shares \(.lockName) with others and cannot hold it exclusively; release it first, then lock it again")
    }

    /// Schedules a warning for a reader inside a body that shares the same lock. The caller cancels it when its wait ends.
    ///
    /// Such a reader queues behind a writer that waits for the body. The writer gives up first, so no error names the nesting.
    func scheduleWarning(forReader request: LockRequest) -> ClientRuntime.Timer? {
        guard let outer = holder(of: request)?.lease.record, outer.isShared else { return nil }
        return runtime.schedule(in: Self.readerPatience) { [resource = request.resource] in
            guard outer.phase == .held, outer.coordinator.outage.withLock({ $0 == nil }) else { return }
            outer.coordinator.logger.log(
                .warning,
                "a nested call waits for a lock that the withLock around it holds in shared mode; to pass waiting writers, use options: .reentrant",
                resource: resource)
        }
    }

    /// Warns if a call that does not wait was refused a lock that its own task holds. That call only returns nil, as for any
    /// other holder, so its work would never be done and nobody would know.
    func warnIfRefusedByOwnLock(_ request: LockRequest, isPartOfSet: Bool = false) {
        guard let scope = holder(of: request), scope.isSurelyWaiting else { return }
        var remedy = "use withLockIfAvailable(options: .reentrant)"
        if isPartOfSet { remedy += " for this name without an array, and lock the other names inside its closure" }
        if scope.lease.mode == .shared, request.mode == .exclusive { remedy = "make the outer call exclusive, and " + remedy }
        runtime.warnOnce(
            of: .refusedByOwnLock, "a call has returned nil, because its own task holds the lock; \(remedy)", about: request.resource)
    }

    /// Replaces `contended` with `nested` if the lock's holder is an enclosing `withLock`. Returns other errors
    /// unchanged.
    func explainNesting(_ error: RedlockError, _ request: LockRequest) -> RedlockError {
        guard error.code == .contended, holder(of: request) != nil else { return error }
        return RedlockError(
            .nested, about: request.resource,
            "the withLock around this call held \(.lockName) all the time; "
                + "if its closure waits for this call, use withLock(options: .reentrant), otherwise wait longer",
            nodes: error.nodes, attempts: error.attempts, elapsed: error.elapsed)
    }

    /// The enclosing `withLock` body that has a valid lease on the requested lock, if there is one.
    func holder(of request: LockRequest) -> HeldScope? {
        guard let scope = HeldScope.holding(request.key, in: runtime.coordinator(of: request.key)) else { return nil }
        return scope.lease.isValid ? scope : nil
    }
}
