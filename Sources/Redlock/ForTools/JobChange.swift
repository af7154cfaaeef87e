import RedlockCore
import RedlockNode

/// What an operator can do to a periodic job. Each change is a new `JobRecord` that wins every merge with the former one, so it
/// holds against the processes that remember that.
package enum JobChange: Sendable {
    /// Opens the latest period again, whatever its outcome and the job's limits, and ends a retirement. Does nothing to a
    /// job of cron, for which no process waits.
    case runNow
    /// Replaces a record from the future. The job runs when its next period begins, because the current one may have had its run.
    case repair
    /// Stops all further runs. The record stays, because processes would restore a deleted one.
    case retire
    /// Ends a retirement, and leaves the next run to the schedule.
    case resume
    /// Lets `redlock run --once-per` repeat a run that has completed. Starts nothing.
    case reopen

    package enum Outcome: Hashable, Sendable {
        case changed(JobRecord)
        /// The change was already made, or does not apply to this record.
        case unchanged(JobRecord)
        case noSuchJob
        /// Nothing was written, because no change can outrank the record.
        case damaged
    }

    /// The record after this change; nil if there is nothing to change.
    func applied(to record: JobRecord, at timeMs: Int64) -> JobRecord? {
        var changed = record
        switch self {
        case .runNow:
            guard record.cron == nil else { return nil }
            guard record.isRetired || record.isFromTheFuture(at: timeMs) || !record.awaitsRequestedRun else { return nil }
            // Processes would ignore a request whose period is in the far future.
            changed = Self.reopening(Self.repair.applied(to: record, at: timeMs) ?? record, at: timeMs)
        case .repair:
            guard record.isFromTheFuture(at: timeMs) else { return nil }
            changed = JobRecord(idleSince: timeMs)
            changed.lastSuccessMs = record.lastSuccessMs.flatMap { JobRecord.isFuture($0, at: timeMs) ? nil : $0 }
            changed.isRetired = record.isRetired
            changed.cron = record.cron.map { JobRecord.Cron(periodMs: $0.periodMs, streak: 0) }
        case .retire:
            guard !record.isRetired else { return nil }
            changed.isRetired = true
        case .resume:
            guard record.isRetired else { return nil }
            changed = Self.repair.applied(to: record, at: timeMs) ?? record
            changed.isRetired = false
        case .reopen:
            guard record.isClosed(at: timeMs) else { return nil }
            changed.isReopened = true
        }
        // The time makes this change outrank an earlier one that the nodes have lost, and a process still remembers.
        changed.revision = min(max(record.revision + 1, timeMs), JobRecord.validNumbers.upperBound)
        return changed
    }

    /// A completion outranks all else in its period, so the request moves `periodStartMs` by a millisecond.
    private static func reopening(_ record: JobRecord, at timeMs: Int64) -> JobRecord {
        var request = record
        request.periodStartMs += 1
        request.attemptsBeforeRequest += record.attempt
        request.attempt = 0
        request.state = .failed
        request.retryAtMs = timeMs
        request.dueAtMs = timeMs
        request.isRequested = true
        request.isRetired = false
        request.isReopened = false
        if record.state == .completed { request.missedPeriods = 0 }
        return request
    }
}

extension Redlock {
    private static let jobChangeRetry = Nanoseconds.milliseconds(100)

    /// Changes the record of a job, and returns when a quorum has stored that. Needs no lock, so it works during a run.
    ///
    /// - Throws: `unreachable` if no quorum has answered within `waiting`, and `cancelled` or `shutDown`.
    package func change(job name: String, _ change: JobChange, waiting: Duration) async throws(RedlockError) -> JobChange.Outcome {
        var store = JobStore(of: try acquirer.request(name, ttl: nil, .extending), in: runtime) { _, _ in true }
        let giveUpAt = runtime.now + Nanoseconds(waiting)
        var isChanged = false
        while true {
            do throws(JobStore.NoQuorum) {
                try await store.refresh()
                guard let record = store.record else { return .noSuchJob }
                if isChanged { return .changed(record) }
                guard let changed = change.applied(to: record, at: store.timeMs) else { return .unchanged(record) }
                guard !record.hasLastRevision else { return .damaged }
                isChanged = true
                try await store.write(changed)
                return .changed(store.record ?? changed)
            } catch {
                guard !runtime.isClosed else { throw RedlockError(.shutDown, about: name) }
                guard !Task.isCancelled, !runtime.mustStopWaiting else { throw RedlockError(.cancelled, about: name) }
                let doubt = isChanged ? "may or may not have been changed" : "was not changed"
                let message = "the job \(Quoting.inMessage(name)) \(doubt): \(error.reason)"
                guard runtime.now < giveUpAt else { throw RedlockError(.unreachable, message, resource: name) }
            }
            await runtime.sleep(until: runtime.now + Self.jobChangeRetry)
        }
    }
}
