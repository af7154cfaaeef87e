import RedlockCore
import RedlockNode

/// One process's part in a periodic job: the loop of a call of `every`.
///
/// An ordinary lock keeps two runs from overlapping, and a `JobRecord` on the nodes says whether the current period
/// still needs a run. Every process reads the record, and sleeps until the job is due. It then tries to take the lock.
/// The one that gets it reads the record again, stores that an attempt has started, runs the body, and stores the
/// outcome before it releases the lock. The others keep checking until the record says `completed`, so one of them
/// takes over if the body fails or its process dies.
///
/// A process that knows of a completion must get the chance to store it before another one acts. If the nodes have lost
/// it, their pause is that chance. If they never got it, the record says `started`, and the *repeat delay* is that chance:
/// the time for which a process, with a quorum throughout, waits before it repeats an attempt that has left no result.
struct JobRunner {
    typealias Body = @Sendable (Redlock.JobRun) async throws -> Void

    /// The longest time between two tries while too few nodes answer.
    private static let longestOutageRetry = Nanoseconds.seconds(1)

    let runtime: ClientRuntime
    let bodies: BodyRunner
    private let acquirer: LockAcquirer
    let schedule: JobSchedule
    let reporter: JobReporter
    let body: Body
    var store: JobStore
    private let request: LockRequest
    private let holder: String?

    /// The attempt without a result that this process is about to repeat, and how much of the repeat delay is left.
    private var repeatDelay: (attempt: JobRecord, remaining: Nanoseconds)?
    /// An attempt that this process may have stored, but has not run, and the record before it. It uses up no attempt.
    private var unusedClaim: (attempt: JobRecord, previous: JobRecord?)?
    /// Until when this process leaves a retry to the others, because the cause of its failure may be on this machine.
    private var yieldsUntil = Instant.distantPast
    /// The latest attempt that `watchLastAttempt` has found to be over.
    private var abandoned: JobRecord?
    private var lateness = JobLateness()
    private var outageWarning = OutageWarning()

    init(_ request: LockRequest, _ schedule: JobSchedule, acquirer: LockAcquirer, body: @escaping Body) {
        self.acquirer = acquirer
        runtime = acquirer.runtime
        bodies = BodyRunner(runtime: runtime)
        self.request = request
        self.schedule = schedule
        self.body = body
        holder = runtime.configuration.settings.holderName?.text
        store = JobStore(of: request, in: runtime) { schedule.isPlausible($0, at: $1) }
        reporter = JobReporter(of: request, schedule, in: runtime)
    }

    var mustStop: Bool { Task.isCancelled || GracefulShutdown.hasBegun }

    // MARK: Times

    var outageRetry: Nanoseconds { min(pollInterval, Self.longestOutageRetry) }
    private var currentPeriod: JobPeriod { schedule.period(containing: store.timeMs) }
    private var pollInterval: Nanoseconds { .milliseconds(JobSchedule.pollIntervalMs(in: currentPeriod)) }

    /// The longest sleep between two reads. A quarantine or a pause lasts at least `maxTTL`, so each contains several.
    var readInterval: Nanoseconds { min(max(runtime.configuration.maxTTL / 3, .milliseconds(100)), .seconds(60)) }

    /// The repeat delay is at least the time in which a process reconnects, tries again and writes.
    private var wholeRepeatDelay: Nanoseconds {
        let shortest = runtime.configuration.client.reconnect.cap + Self.longestOutageRetry * 2
        return max(min(.milliseconds(currentPeriod.lengthMs / 4), .seconds(10)), shortest)
    }

    // MARK: The loop

    /// Takes part in the job until the task is cancelled or its service shuts down.
    ///
    /// - Throws: `shutDown` if the client is shut down.
    mutating func run() async throws(RedlockError) {
        defer { reporter.showDeparture(store.record) }
        while !mustStop {
            guard !runtime.isClosed else {
                throw RedlockError(
                    .shutDown, about: request.resource, "this process has left the job \(.lockName), because the client was shut down")
            }
            var delay = outageRetry
            var obstacle: JobLateness.Sighting?
            do {
                (delay, obstacle) = try await check()
                if outageWarning.hasWarned { reporter.outageEnded() }
                outageWarning.recordQuorum()
            } catch {
                let reason = (error as? JobStore.NoQuorum)?.reason ?? "\(error)"
                obstacle = (.outage, reason)
                repeatDelay = nil
                if outageWarning.recordFailure(at: runtime.now), !mustStop { reporter.outage(reason: reason) }
            }
            if !mustStop { report(obstacle) }
            await runtime.sleep(until: runtime.now + min(delay, readInterval), atShutdown: .stops)
        }
        await storeCompletionBeforeLeaving()
    }

    /// Reads the record, and stores on the nodes what only this process knows.
    mutating func refresh() async throws(JobStore.NoQuorum) {
        try await store.refresh()
        reporter.recordIsStored()
    }

    /// Reads the record, and runs the job if it is due and its lock is free.
    ///
    /// - Returns: How long to sleep before the next check, and what has kept the job from running.
    private mutating func check() async throws -> (Nanoseconds, JobLateness.Sighting?) {
        try await refresh()
        if let record = store.record {
            let annotated = schedule.annotating(record, at: store.timeMs)
            if annotated != record { try await store.write(annotated) }
        }
        switch step {
        case .wait(let untilMs):
            try await watchLastAttempt(before: untilMs)
            return (.milliseconds(untilMs - store.timeMs), nil)
        case .skip(let untilMs):
            try await watchLastAttempt(before: untilMs)
            // Without a record, an operator could neither see the job nor start it.
            if store.record == nil { try await store.write(schedule.annotating(JobRecord(idleSince: store.timeMs), at: store.timeMs)) }
            return (.milliseconds(untilMs - store.timeMs), (.tooLate, "its startWithin has passed, so it waits for the next period"))
        case .run(let attempt):
            if let delay = postponement(of: attempt) { return (delay, nil) }
            return try await checkWithLock()
        }
    }

    private mutating func checkWithLock() async throws -> (Nanoseconds, JobLateness.Sighting?) {
        guard !mustStop else { return (.zero, nil) }
        let lease: Lease
        do throws(RedlockError) {
            lease = try await acquirer.acquireWithoutWaiting(request)
        } catch {
            if error.code == .contended { return (pollInterval, (obstacle(behind: error), error.message)) }
            if error.cause == .tie { return (outageRetry, (.tied, error.message)) }
            throw error
        }
        do {
            // Another process may have run the job since the last read.
            try await store.refresh()
            if let claim = try await claim(holding: lease) {
                try await run(claim.attempt, after: claim.previous, holding: lease)
                return (.zero, nil)
            }
        } catch {
            await lease.releaseUnused()
            throw error
        }
        await lease.releaseUnused()
        return (min(outageRetry, .milliseconds(100)), nil)
    }

    // MARK: Starting an attempt

    /// The record from which the next attempt follows.
    private var previous: JobRecord? {
        guard let unusedClaim, unusedClaim.attempt.isSameAttempt(as: store.record) else { return store.record }
        return unusedClaim.previous
    }

    private var step: JobSchedule.Step {
        store.record?.isRetired == true ? .wait(untilMs: currentPeriod.endMs) : schedule.step(after: previous, at: store.timeMs)
    }

    /// How long this process sleeps instead of asking for the lock of a job that is due; nil if it asks now.
    ///
    /// The repeat delay is counted in short sleeps, and not by the clock, so that neither an outage nor a freeze of this process
    /// passes for it.
    private mutating func postponement(of attempt: JobRecord) -> Nanoseconds? {
        guard attempt.periodStartMs == store.record?.periodStartMs else { return nil }
        if attempt.attempt > 1, runtime.now < yieldsUntil { return min(yieldsUntil - runtime.now, pollInterval) }
        guard let repeatDelay, repeatDelay.attempt.isSameAttempt(as: store.record), repeatDelay.remaining > .zero else { return nil }
        let delay = min(outageRetry, readInterval)
        self.repeatDelay?.remaining = repeatDelay.remaining - delay
        return delay
    }

    /// Stores that an attempt has started, and returns it; nil if none may begin now.
    private mutating func claim(holding lease: Lease) async throws(JobStore.NoQuorum) -> (attempt: JobRecord, previous: JobRecord?)? {
        guard case .run(var attempt) = step, !mustStop, lease.isValid else { return nil }
        if let record = store.record, record.state == .started, record.periodStartMs == attempt.periodStartMs {
            if !record.isSameAttempt(as: repeatDelay?.attempt) { repeatDelay = (record, wholeRepeatDelay) }
            guard let repeatDelay, repeatDelay.remaining <= .zero else { return nil }
        }
        attempt.holder = holder
        unusedClaim = (attempt, previous)
        // A copy, so that a claim which has failed is not stored later.
        var writer = store
        try await writer.write(attempt)
        store = writer
        // A completion, or an operator's change, may have reached the nodes first.
        return attempt.isSameAttempt(as: store.record) && store.record?.isRetired == false ? unusedClaim : nil
    }

    /// Runs an attempt that a quorum has stored, and releases the lease.
    private mutating func run(_ attempt: JobRecord, after previous: JobRecord?, holding lease: Lease) async throws(RedlockError) {
        let scope = try await bodies.enter(lease, request.options)
        unusedClaim = nil
        reporter.began(attempt, after: previous)
        reporter.show(attempt, overdueBecause: nil)
        let outcome = await perform(attempt, in: scope)
        guard outcome.state == .failed else { return }
        yieldsUntil = runtime.now + .milliseconds(outcome.retryAtMs - store.timeMs) + pollInterval * 2
    }

    // MARK: Reports

    /// Reports an attempt that has left no result, if the limits allow no other that would. Only a free lock shows that it is over.
    private mutating func watchLastAttempt(before untilMs: Int64) async throws {
        guard schedule.limits != Redlock.JobLimits(), let record = store.record, record.state == .started, !record.isRetired else { return }
        guard untilMs == schedule.nextPeriodStart(after: record), !record.isSameAttempt(as: abandoned), !mustStop else { return }
        guard let lease = try await acquirer.tryAcquire(request) else { return }
        await lease.releaseUnused()
        try await store.refresh()
        guard record.isSameAttempt(as: store.record) else { return }
        abandoned = record
        reporter.lastAttemptIsAbandoned(record)
    }

    private func obstacle(behind refusal: RedlockError) -> JobObstacle {
        switch refusal.cause {
        case .foreignKey?: .foreignKey
        case .cooldown?: .cooldown
        default: store.record?.state == .started ? .longRun : .held
        }
    }

    private mutating func report(_ obstacle: JobLateness.Sighting?) {
        guard store.knowsTime else { return }
        if let ignored = store.ignored { reporter.ignored(ignored) }
        if let record = store.record, record.isRetired { reporter.retired(record) }
        let verdict = lateness.judge(store.record, blockedBy: obstacle, on: schedule, at: store.timeMs)
        if let verdict { reporter.overdue(sinceMs: verdict.sinceMs, because: verdict.obstacle, verdict.detail) }
        reporter.show(store.record, overdueBecause: verdict?.obstacle)
    }
}
