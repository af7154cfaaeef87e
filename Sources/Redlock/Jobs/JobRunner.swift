import Logging
import RedlockCore
import RedlockNode
import Synchronization

/// One process's part in a periodic job: the loop of a call of `every`.
///
/// An ordinary lock keeps two runs from overlapping, and a `JobRecord` on the nodes says whether the current period
/// still needs a run. Every process reads the record, and sleeps until the job is due. It then tries to take the lock.
/// The one that gets it reads the record again, stores that an attempt has started, runs the body, and stores the
/// outcome before it releases the lock. The others keep checking until the record says `completed`, so one of them
/// takes over if the body fails or its process dies.
///
/// Each process also remembers the latest record that it has seen, and restores it to nodes that have lost it.
struct JobRunner {
    typealias Body = @Sendable (Redlock.JobRun) async throws -> Void

    /// The longest sleep between two reads of the record. It bounds the effect of this machine's clock on the start of
    /// a run, and the time for which a node lacks a record that it has lost.
    private static let longestSleep = Nanoseconds.seconds(60)
    /// The longest time between two tries while too few nodes answer.
    private static let longestOutageRetry = Nanoseconds.seconds(1)

    private let redlock: Redlock
    private let request: LockRequest
    private let schedule: JobSchedule
    private let store: JobStore
    private let body: Body
    /// The most advanced record that this process has read or written, or has failed to write.
    private var latest: JobRecord?
    private var outageWarning = OutageWarning()

    init(_ request: LockRequest, _ schedule: JobSchedule, in redlock: Redlock, body: @escaping Body) {
        self.redlock = redlock
        self.request = request
        self.schedule = schedule
        self.body = body
        store = JobStore(of: request, in: redlock)
    }

    private var pollInterval: Nanoseconds { .milliseconds(schedule.pollIntervalMs) }
    private var outageRetry: Nanoseconds { min(pollInterval, Self.longestOutageRetry) }
    private var mustStop: Bool { Task.isCancelled || GracefulShutdown.hasBegun }

    // MARK: The loop

    /// Takes part in the job until the task is cancelled or its service shuts down.
    ///
    /// - Throws: `shutDown` if the client is shut down.
    mutating func run() async throws(RedlockError) {
        while !mustStop {
            guard !redlock.isClosed else {
                throw RedlockError(.shutDown, about: request.resource)
            }
            let delay: Nanoseconds
            do {
                delay = try await check()
                outageWarning.recordQuorum()
            } catch {
                noteOutage(reason: (error as? JobStore.NoQuorum)?.reason ?? "\(error)")
                delay = outageRetry
            }
            await redlock.sleep(until: redlock.now + min(delay, Self.longestSleep))
        }
    }

    /// Reads the record, and runs the job if it is due and its lock is free.
    ///
    /// - Returns: How long to sleep before the next check.
    private mutating func check() async throws -> Nanoseconds {
        let reading = try await readRecord()
        let isDue = timeUntilDue(by: reading) == .zero
        guard isDue || needsRepair(reading) else { return timeUntilDue(by: reading) }
        // A run may have completed during the outage that has just ended. Its process gets time to store that.
        if outageWarning.failingSince != nil, latest?.state == .started { return pollInterval }
        guard !mustStop, let lease = try await redlock.tryAcquire(request) else { return pollInterval }
        do {
            return try await check(holding: lease)
        } catch {
            await lease.releaseUnused()
            throw error
        }
    }

    /// Reads the record again, because another process may have run the job since the last read, and acts on it.
    /// Releases `lease` unless it throws.
    private mutating func check(holding lease: Lease) async throws -> Nanoseconds {
        let reading = try await readRecord()
        // If the lease has ended since the read, another process may have stored a completion, which must not be overwritten.
        guard timeUntilDue(by: reading) == .zero, !mustStop, lease.isValid else {
            if let latest, needsRepair(reading), lease.isValid { try await store.write(latest) }
            await lease.releaseUnused()
            return timeUntilDue(by: reading)
        }
        let previous = latest
        let attempt = schedule.attempt(after: previous, at: reading.timeMs(at: redlock.now))
        try await store.write(attempt)
        latest = attempt
        let scope = try await redlock.enter(lease, request.options)

        let missedPeriods = schedule.missedPeriods(from: previous, to: attempt)
        reportStart(of: attempt, after: previous, missedPeriods: missedPeriods)
        let outcome = await perform(attempt, missedPeriods: missedPeriods, in: scope, reading)
        // After a failure, the other processes go first, because the cause may be on this machine.
        return timeUntilDue(by: reading) + (outcome.state == .failed ? pollInterval * 2 : .zero)
    }

    // MARK: The record

    private mutating func readRecord() async throws(JobStore.NoQuorum) -> JobStore.Reading {
        let reading = try await store.read()
        let timeMs = reading.timeMs(at: redlock.now)
        latest = (reading.records + [latest]).compactMap(\.self).filter { schedule.isPlausible($0, at: timeMs) }.max()
        return reading
    }

    /// How long it is until the job is due; zero if it is due now.
    private func timeUntilDue(by reading: JobStore.Reading) -> Nanoseconds {
        let timeMs = reading.timeMs(at: redlock.now)
        return .milliseconds(max(schedule.dueTime(after: latest, at: timeMs) - timeMs, 0))
    }

    /// Whether a node does not know that the latest run has completed, because it missed the write or lost its data.
    private func needsRepair(_ reading: JobStore.Reading) -> Bool {
        latest?.state == .completed && reading.records.contains { $0 != latest }
    }

    // MARK: One run

    /// Runs the body, stores the outcome and releases the lock.
    private mutating func perform(
        _ attempt: JobRecord, missedPeriods: Int, in scope: HeldScope, _ reading: JobStore.Reading
    ) async -> JobRecord {
        // A second scope keeps the lock held after the body's scope has closed, until the outcome is stored.
        let keeper = scope.makeNestedScope()
        let startedAt = redlock.now
        let failure = await runBody(
            Redlock.JobRun(
                lease: scope.lease, periodStart: .milliseconds(attempt.periodStartMs), attempt: attempt.attempt,
                missedPeriods: missedPeriods), in: scope)

        var outcome = attempt
        outcome.state = failure == nil ? .completed : .failed
        outcome.retryAtMs = reading.timeMs(at: redlock.now) + schedule.backoff(afterAttempt: attempt.attempt)
        latest = outcome
        reportEnd(of: attempt, failure: failure, after: redlock.now - startedAt)
        await store(outcome, whileHolding: scope.lease)
        if let keeper { _ = await redlock.closeScope(keeper) }
        return outcome
    }

    /// Runs the body as `withLock` does, and returns why it failed; nil if it returned.
    ///
    /// A body that returned after its lease had ended has still done the period's work, so it counts as completed.
    private func runBody(_ run: Redlock.JobRun, in scope: HeldScope) async -> (any Error)? {
        let hasReturned = Flag()
        do {
            try await redlock.run(in: scope) { [body] _ in
                try await body(run)
                hasReturned.value.store(true, ordering: .releasing)
            }
            return nil
        } catch {
            return hasReturned.value.load(ordering: .acquiring) ? nil : error
        }
    }

    private final class Flag: Sendable {
        let value = Atomic(false)
    }

    /// Stores the outcome of an attempt, and keeps trying for as long as the lease is valid.
    private func store(_ outcome: JobRecord, whileHolding lease: Lease) async {
        // The lease could stay valid for ever on nodes that extend it but refuse the record.
        let giveUpAt = redlock.now + lease.record.ttl
        // An unstructured task, so that a cancelled caller still records a run that has completed.
        let writer = Task(executorPreference: redlock.taskExecutor) { [store, redlock, outageRetry] in
            while lease.isValid, redlock.now < giveUpAt {
                if (try? await store.write(outcome)) != nil { return true }
                guard !GracefulShutdown.hasBegun, !redlock.isClosed else { break }
                await redlock.sleep(until: redlock.now + outageRetry)
            }
            return false
        }
        let isStored = await writer.value
        if !isStored, outcome.state == .completed {
            log(.warning, "a job has completed, but too few nodes have stored that; another process may run it again")
        }
    }

    // MARK: Reports

    private func reportStart(of attempt: JobRecord, after previous: JobRecord?, missedPeriods: Int) {
        if let previous, previous.state == .started {
            note(.jobAbandoned)
            log(.warning, "a job's last run left no result, because its process died or lost the lock", reason: text(of: previous))
        }
        if missedPeriods > 0 {
            note(.jobMissed(periods: missedPeriods))
            let count = missedPeriods == 1 ? "1 period" : "\(missedPeriods) periods"
            log(.warning, "a job has missed periods, and now runs once for the current one", reason: "\(count) without a completed run")
        }
        log(.info, "a job begins", reason: text(of: attempt))
    }

    private func reportEnd(of attempt: JobRecord, failure: (any Error)?, after duration: Nanoseconds) {
        note(.jobEnded(isCompleted: failure == nil, after: duration))
        guard let failure else {
            log(.info, "a job has completed", reason: "\(text(of: attempt)) took \(TimeText.span(duration))")
            return
        }
        log(mustStop ? .warning : .error, "a job has failed, and will be tried again", reason: "\(text(of: attempt)): \(failure)")
    }

    private mutating func noteOutage(reason: String) {
        guard outageWarning.recordFailure(at: redlock.now), !mustStop else { return }
        log(.warning, "a job cannot run until a quorum of the nodes serves it", reason: reason)
    }

    private func text(of record: JobRecord) -> String {
        "attempt \(record.attempt) in the period from \(TimeText.utc(millisecondsSince1970: record.periodStartMs))"
    }

    private func log(_ level: Logger.Level, _ message: Logger.Message, reason: String? = nil) {
        redlock.coordinator(of: request.key).logger.log(level, message, resource: request.resource, reason: reason)
    }

    private func note(_ event: MetricsReport.Event) { redlock.coordinator(of: request.key).submit(.note(event)) }
}
