import Logging
import RedlockCore
import RedlockNode
import Synchronization

/// Runs a body under a lease, for every kind of lock.
///
/// A call opens a `HeldScope`, runs the body in it, and closes the scope. Closing releases the lock, and
/// decides whether the body's result stands or the call must throw `lost`.
struct BodyRunner {
    let runtime: ClientRuntime

    // MARK: Opening a scope

    /// Acquires the lock for a body, and opens its `HeldScope`. A reentrant request reuses the lease of an enclosing
    /// scope.
    func acquireScope(for request: LockRequest, from acquirer: LockAcquirer) async throws(RedlockError) -> HeldScope {
        if let scope = try reentrantScope(for: request) { return scope }
        let lease = try await acquirer.acquire(request)
        return try await enter(lease, request.options)
    }

    /// Opens a scope under the lease of the enclosing scope that holds the same lock. Returns nil if there is none, or
    /// the request is not reentrant.
    func reentrantScope(for request: LockRequest) throws(RedlockError) -> HeldScope? {
        guard request.options.reentrant else { return nil }
        guard let scope = HeldScope.holding(request.key, in: runtime.coordinator(of: request.key)) else { return nil }
        try refuseEnded(scope.lease)
        try NestingCheck.refuseUpgrade(scope.lease, request)
        guard let nested = scope.makeNestedScope() else { return nil }
        IgnoredOptions.check(request, inside: scope, in: runtime)
        return nested
    }

    /// Opens a scope under a lease that was just granted. If the lease has already ended, because the caller was
    /// resumed late, this releases it and throws.
    func enter(_ lease: Lease, _ options: LeaseOptions) async throws(RedlockError) -> HeldScope {
        lease.record.markAsHavingBody()
        for part in lease.parts { part.record.markAsHavingBody() }
        do throws(RedlockError) {
            try refuseEnded(lease)
        } catch {
            await lease.releaseUnused()
            throw error
        }
        return HeldScope(lease, options: options)
    }

    /// Throws if any lock of the lease is over or its holder was told to stop, because no body may begin then.
    private func refuseEnded(_ lease: Lease) throws(RedlockError) {
        for part in lease.partsFromFirstEnded { try refuseEnded(part) }
        // A part can expire before its coordinator notices. The error should still name that part.
        if !lease.parts.isEmpty, !lease.isValid {
            for part in lease.parts { try refuseEnded(part) }
        }
        switch lease.record.phase {
        case .held where lease.isValid: return
        case .released:
            throw lease.record.lostError(
                "the withLock around this call has released it; call withLock without .reentrant to lock again")
        case .pending, .held, .mustStop, .lost:
            throw lease.lossError ?? lease.record.lostError("it expired before the closure began")
        }
    }

    // MARK: Running the body

    /// Runs the `body` of a `withLock` in a task of its own, and then releases the lock unless another body still
    /// uses the lease. The task is cancelled when the lease cannot be kept, or when the caller is cancelled.
    func run<Result>(
        in scope: HeldScope, _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        let lease = scope.lease
        let bodyTask = BodyTask()
        let ending = lease.ending
        let observerID = ending.add(.body(bodyTask))
        let result: Result
        do {
            defer { ending.forget(observerID) }
            result = try await bodyTask.run(body, in: scope, on: runtime.taskExecutor)
        } catch {
            throw await closeScope(scope, after: error) ?? error
        }
        if let error = await closeScope(scope) { throw error }
        return result
    }

    // MARK: Closing the scope

    /// Records that a `withLock` body has ended, and releases the lock if no other body runs under the lease.
    ///
    /// - Parameters:
    ///   - bodyError: The error that the body threw, if any.
    ///   - isInterruptible: Whether a loss cancels the body. Cancellation can end a loop without an error, so the result of such
    ///     a body may be partial.
    /// - Returns: The error that the call must throw, or nil if the body's result stands. The error is `lost` or `shutDown` if
    ///   the body was told to stop, if the lease ended before the body did, or if the release shows that the lock was gone.
    func closeScope(_ scope: HeldScope, after bodyError: (any Error)? = nil, isInterruptible: Bool = true) async -> (any Error)? {
        let lease = scope.lease
        // Read before the release, which ends the lease in any case. The outermost body may release the lease itself.
        let finishedInTime = lease.isValid || (scope.isOutermost && lease.isReleased)
        let lossError = lease.lossError.map { $0.code == .shutDown ? $0.saying(.shutDownUnderBody) : $0 }
        warnIfBodiesAreCutOff(in: scope)

        let wasLastBody = scope.close()
        let waitsForRelease = scope.options.waitsForRelease ?? runtime.configuration.settings.waitsForRelease
        if wasLastBody {
            if waitsForRelease {
                await lease.release()
            } else {
                await lease.releaseWithoutConfirmation()
            }
        }

        // A loss cancels the body, and many libraries report cancellation with errors of their own. Those cannot be
        // told from real failures, so the loss is reported and carries the body's error.
        if let bodyError, let lossError { return lossError.withUnderlyingError(bodyError) }
        let error: RedlockError
        if !finishedInTime {
            let reason = "the closure finished after the lease had expired, so its result cannot be relied on"
            error = lossError?.adding(reason) ?? lease.record.lostError(reason)
        } else if let lossError, isInterruptible {
            error = lossError.code == .shutDown ? lossError : lossError.adding("the closure was cancelled, so its work may be incomplete")
        } else if waitsForRelease, let missing = lease.recordMissingAtRelease {
            // Without the wait, the outcome would depend on whether the replies happen to be here already.
            error = RedlockError(.lost, about: missing.resource, .goneBeforeRelease).adding("\(LeaseLoss.goneAtRelease)")
        } else {
            return bodyError
        }
        return bodyError.map(error.withUnderlyingError) ?? error
    }

    /// Records how a body has ended after a long wait, and warns if such bodies keep being cancelled by their callers.
    private func warnIfBodiesAreCutOff(in scope: HeldScope) {
        let record = scope.lease.record
        guard scope.isOutermost, scope.openedAt - record.startedAt >= RequestTimeoutWarning.shortestLongWait else { return }
        // A candidate for leader has no `waiting` to shorten.
        guard record.call?.budget.giveUpAt != .distantFuture, !GracefulShutdown.hasBegun else { return }
        let now = runtime.now
        let mustWarn = scope.lease.acquirer.requestTimeoutWarning.withLock {
            $0.recordBody(calledAt: record.startedAt, begunAt: scope.openedAt, endedAt: now, wasCancelled: Task.isCancelled)
        }
        guard mustWarn else { return }
        runtime.logWarning(
            "callers keep cancelling closures just after a long wait for the lock; keep `waiting` plus the closure within 80% of their timeout",
            about: record.resource)
    }
}
