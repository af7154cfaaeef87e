import RedlockCore
import RedlockNode

/// How bodies run under locks, whatever kind of lock it is.
extension Redlock {
    /// Takes the lock, or uses the lease of the `withLock` around this call.
    func enter(_ request: LockRequest) async throws(RedlockError) -> HeldScope {
        if let scope = try reenter(request) { return scope }
        return try await enter(try await acquire(request), request.options)
    }

    /// Uses the lease of the `withLock` around this call, if there is one and the call allows that.
    func reenter(_ request: LockRequest) throws(RedlockError) -> HeldScope? {
        guard request.options.reentrant, let scope = HeldScope.holding(request.key, in: coordinator(of: request.key)) else { return nil }
        try refuseEnded(scope.lease)
        try refuseUpgrade(scope.lease, request)
        return scope.nested()
    }

    /// The same with a lease that was just taken.
    func enter(_ lease: Lease, _ options: LeaseOptions) async throws(RedlockError) -> HeldScope {
        do throws(RedlockError) {
            // The caller may have been resumed late.
            try refuseEnded(lease)
        } catch {
            await lease.giveBack()
            throw error
        }
        return HeldScope(lease, waitsForRelease: options.waitsForRelease ?? configuration.settings.waitsForRelease)
    }

    /// Carries the result of a body out of its task. That is safe: the task has ended, and Swift refuses bodies that return what belongs to an
    /// actor.
    private struct Outcome<Value>: @unchecked Sendable { let value: Value }

    /// The executor preference for each unstructured task of the client. It keeps them on the thread of a test in virtual time.
    var taskExecutor: (any TaskExecutor)? { coordinators[0].environment.taskExecutor }

    /// Runs a body in a task of its own, which is cancelled when the holder must stop.
    func run<Result>(
        in scope: HeldScope, _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        let lease = scope.lease
        let work = Task(executorPreference: taskExecutor) { Outcome(value: try await scope.run { try await body(lease) }) }
        let stopping = lease.record.whenToldToStop { work.cancel() }
        let others = lease.parts.dropFirst().map { ($0.record, $0.record.whenToldToStop { work.cancel() }) }
        let outcome = await withTaskCancellationHandler {
            await work.result
        } onCancel: {
            work.cancel()
        }
        lease.record.forget(stopping)
        for (record, stopping) in others { record.forget(stopping) }
        switch outcome {
        case .success(let result):
            if let error = await leave(scope) { throw error }
            return result.value
        case .failure(let error):
            throw await leave(scope, after: error) ?? error
        }
    }

    /// Releases the lock after the last body.
    ///
    /// - Parameter failure: what the body has thrown.
    /// - Returns: what the caller must learn in place of the body's result: `lost` if the lease ended before the body did.
    func leave(_ scope: HeldScope, after failure: (any Error)? = nil) async -> (any Error)? {
        let lease = scope.lease
        // Read before the release, which ends the lease in any case. The outermost body may have released it already.
        let finishedInTime = lease.isValid || scope.isOutermost && lease.isReleased
        let loss = lease.lossError
        if scope.leave() { scope.waitsForRelease ? await lease.release() : await lease.writeRelease() }
        // After a loss, the body was cancelled. Many libraries report that with errors of their own, which nobody can tell apart.
        if let failure, let loss { return loss.causing(failure) }
        if finishedInTime { return failure }
        let why = "the body finished after the end of validity, so its result cannot be relied on"
        let lost = loss?.adding(why) ?? lease.record.lostError(why)
        return failure.map(lost.causing) ?? lost
    }

    /// A body must not begin under a lease that is over, or about to be.
    private func refuseEnded(_ lease: Lease) throws(RedlockError) {
        switch lease.record.phase {
        case .held where lease.isValid: return
        case .released:
            throw lease.record.lostError(
                "the withLock around this call has released it; call withLock without .reentrant to lock again")
        case .pending, .held, .mustStop, .lost:
            throw lease.lossError ?? lease.record.lostError("it ran out before the body began")
        }
    }

    /// Two clients that share a lock and both want it alone would wait for each other forever.
    private func refuseUpgrade(_ lease: Lease, _ request: LockRequest) throws(RedlockError) {
        guard lease.mode == .shared, request.mode == .exclusive else { return }
        throw RedlockError(
            .nested,
            "this task shares \"\(NodeFault.safe(request.resource))\" with others and cannot have it alone; release it first, then lock it again",
            resource: request.resource)
    }

    /// Waiting for a lock that this task already holds would take forever.
    func refuseNesting(_ request: LockRequest) throws(RedlockError) {
        guard let scope = holder(of: request), scope.isSurelyWaiting else { return }
        try refuseUpgrade(scope.lease, request)
        let advice =
            request.options.reentrant
            ? ".reentrant is for calls with a body and one name, so lock only the other names here, or all of them outside"
            : "use withLock(options: .reentrant), or start a Task for work that should wait"
        throw RedlockError(
            .nested, "this task already holds \"\(NodeFault.safe(request.resource))\" and would wait for itself forever; \(advice)",
            resource: request.resource)
    }

    /// Says so if the lock was not granted because a `withLock` around the call holds it.
    func explainNesting(_ error: RedlockError, _ request: LockRequest) -> RedlockError {
        guard error.code == .contended, holder(of: request) != nil else { return error }
        return RedlockError(
            .nested,
            "the withLock around this call held \"\(NodeFault.safe(request.resource))\" all the time; if its body waits for this call, use withLock(options: .reentrant), otherwise wait longer",
            resource: request.resource, nodes: error.nodes, attempts: error.attempts, elapsed: error.elapsed)
    }

    /// The `withLock` around this call that holds the lock.
    func holder(of request: LockRequest) -> HeldScope? {
        HeldScope.holding(request.key, in: coordinator(of: request.key)).flatMap { $0.lease.isValid ? $0 : nil }
    }
}
