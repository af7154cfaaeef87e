import RedlockCore
import RedlockNode

/// One run of a job's body, from the open scope to the release of the lock.
extension JobRunner {
    /// How long a process that is shutting down keeps trying to store a completed run, which another one would otherwise repeat.
    private static let storingAtShutdown = Nanoseconds.seconds(5)

    /// Runs the body, stores the outcome and releases the lock.
    mutating func perform(_ attempt: JobRecord, in scope: HeldScope) async -> JobRecord {
        // A second scope keeps the lock held after the body's scope has closed, until the outcome is stored.
        let keeper = scope.makeNestedScope()
        let startedAt = runtime.now
        let watcher = watchForLongRun(attempt)
        let failure = await runBody(of: attempt, in: scope)
        watcher.cancel()

        let outcome = schedule.outcome(of: attempt, isCompleted: failure == nil, at: store.timeMs)
        reporter.ended(outcome, failure: failure, after: runtime.now - startedAt, isStopping: mustStop)
        await write(outcome, whileHolding: scope.lease)
        // If the release shows that the lock was gone, the work is done all the same, so the outcome stands.
        if let keeper { _ = await bodies.closeScope(keeper) }
        return outcome
    }

    /// Reports a run that makes the next one overdue. The loop cannot, because it waits for the body.
    private func watchForLongRun(_ attempt: JobRecord) -> Task<Void, Never> {
        let dueMs = schedule.nextPeriodStart(after: attempt)
        let toleranceMs = JobStatus.toleranceMs(forPeriodOf: schedule.period(containing: dueMs).lengthMs)
        let overdueAt = runtime.now + .milliseconds(dueMs + toleranceMs - store.timeMs)
        return Task(executorPreference: runtime.taskExecutor) { [runtime, reporter] in
            // A timer can fire early by the client's clock.
            while runtime.now < overdueAt {
                await runtime.sleep(until: overdueAt, atShutdown: .stops)
                guard !Task.isCancelled, !GracefulShutdown.hasBegun, !runtime.isClosed else { return }
            }
            reporter.overdue(sinceMs: dueMs, because: .longRun, "its previous run, in this process, has not ended")
            reporter.show(attempt, overdueBecause: .longRun)
        }
    }

    /// Runs the body as `withLock` does, and returns why it failed; nil if it has completed.
    ///
    /// A body that returns after any cancellation may have stopped early. Repeating finished work is better than losing the rest.
    private func runBody(of attempt: JobRecord, in scope: HeldScope) async -> (any Error)? {
        do {
            try await bodies.run(in: scope) { [body] lease in
                try await RunningJob.run { try await body(Redlock.JobRun(attempt, lease: lease)) }
                try Task.checkCancellation()
            }
            return nil
        } catch {
            return error
        }
    }

    /// Stores the outcome of an attempt, and keeps the lock while it tries, for up to one ttl. After that, the loop goes on trying.
    private mutating func write(_ outcome: JobRecord, whileHolding lease: Lease) async {
        // The lease could stay valid for ever on nodes that extend it but refuse the record.
        let giveUpAt = runtime.now + lease.record.ttl
        let retry = min(outageRetry, readInterval)
        // An unstructured task, so that a cancelled caller still records a run that has completed.
        let writer = Task(executorPreference: runtime.taskExecutor) { [before = store, runtime] () -> (JobStore, Bool) in
            var store = before
            while (try? await store.write(outcome)) == nil {
                guard lease.isValid, runtime.now < giveUpAt, !GracefulShutdown.hasBegun, !runtime.isClosed else { return (store, false) }
                await runtime.sleep(until: runtime.now + retry, atShutdown: .stops)
            }
            return (store, true)
        }
        let isStored: Bool
        (store, isStored) = await writer.value
        if !isStored, outcome.state == .completed { reporter.completionIsNotStored() }
    }

    /// Makes the last tries to store a completed run, when a graceful shutdown has ended the loop. Cancellation ends them.
    mutating func storeCompletionBeforeLeaving() async {
        let giveUpAt = runtime.now + Self.storingAtShutdown
        while reporter.awaitsStoredCompletion, !Task.isCancelled, !runtime.isClosed {
            if (try? await refresh()) != nil || runtime.now >= giveUpAt { return }
            await runtime.sleep(until: runtime.now + min(outageRetry, readInterval), atShutdown: .keepsWaiting)
        }
    }
}
