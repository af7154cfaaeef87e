import RedlockCore

extension Redlock {
    /// One attempt to run a periodic job. `every` passes it to its body.
    public struct JobRun: Sendable, Fenced {
        /// The lease on the job's lock. Do not release it: `every` does that after it has stored the outcome.
        public let lease: Lease
        /// When the period of this run began, as the time since 1970-01-01 00:00 UTC by the nodes' clocks.
        ///
        /// All attempts of a period have the same value, so it serves as an idempotency key. Make the key from both
        /// `components`, because the description is rounded. For a `Date`, use `Double(periodStart.components.seconds)`,
        /// because dividing by `.seconds(1)` can turn midnight into the day before.
        public let periodStart: Duration
        /// The number of this attempt within its period, from 1.
        public let attempt: Int
        /// How many periods have ended without a completed run since the last one that had an attempt, on any machine.
        ///
        /// All attempts of a period have the same value.
        public let missedPeriods: Int
        /// Whether an operator has asked for this run, or for the one that it retries.
        package let isRequested: Bool

        /// The fencing token of the job's lock: see ``Lease/fencingToken``.
        public var fencingToken: UInt64 { lease.fencingToken }

        init(_ record: JobRecord, lease: Lease) {
            self.lease = lease
            periodStart = .milliseconds(record.period?.startMs ?? record.periodStartMs)
            attempt = record.attempt
            missedPeriods = record.missedPeriods
            isRequested = record.isRequested
        }
    }

    private static let jobPeriods = Duration.seconds(1)...Duration.seconds(366 * 86_400)

    /// Runs `body` once in each period, in one of the processes that make this call. The call does not return until it is stopped.
    ///
    /// ```swift
    /// try await redlock.every(.seconds(3600), "report") { try await writeReport() }
    /// ```
    ///
    /// A job is due while its current period has no completed run. Periods are counted in UTC by the nodes' clocks: see
    /// <doc:ScheduledJobs>.
    ///
    /// If the body throws or its process dies, a process tries again after a backoff. The body's errors go to the log
    /// and the metrics, and do not end the call. The call returns when its task is cancelled, which cancels the body, or
    /// when a `ServiceGroup` around it begins to shut down, which lets the body finish. The calls inside the body then still
    /// wait for their locks.
    ///
    /// **Guaranteed:** as with `withLock`, the body is cancelled before another process can run the job. While the nodes
    /// store that a run has completed, or a process that reaches them knows it, no other begins in that period.
    ///
    /// **Not guaranteed:** exactly one run. If a process dies or loses the nodes between the end of its work and storing
    /// that, the work is repeated. <doc:ScheduledJobs> has the details.
    ///
    /// - Parameters:
    ///   - period: The length of a period: 1 s to 366 days, in whole milliseconds.
    ///   - name: The name of the job, which is also the name of the lock that a run holds. Calls with one name are
    ///     one job, whatever their schedules.
    ///   - offset: How long after the usual time each period begins. With three hours, a daily job runs at 03:00 UTC.
    ///   - ttl: How long the nodes keep the lock if a process dies during a run. By default a quarter of the period,
    ///     but at least 1 s, and at most 30 s and `maxTTL`. The ttl does not limit how long the body may run.
    ///   - options: How the lease is kept. By default, it extends itself. Set `maximumHold` to cancel a run that hangs.
    ///     An `atLeast` must be shorter than the period.
    ///   - body: The work. It receives the ``JobRun``, and may omit that parameter. A body that returns counts as
    ///     completed, so it must throw if it leaves work undone. Call `try Task.checkCancellation()` before each item of a
    ///     loop.
    /// - Throws: ``RedlockError`` with `invalidConfiguration`, or with `shutDown` within a minute of the client's
    ///   shutdown.
    public func every(
        _ period: Duration, _ name: String, offset: Duration = .zero, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (JobRun) async throws -> Void
    ) async throws(RedlockError) {
        try await every(period, name, offset: offset, limits: JobLimits(), ttl: ttl, options: options, body)
    }

    /// Runs `body` once in each period, within limits on how late and how often it is tried.
    ///
    /// ```swift
    /// try await redlock.every(.seconds(3600), "report", limits: .init(startWithin: .seconds(600), attempts: 3)) { try await writeReport() }
    /// ```
    ///
    /// The other parameters, the errors and the guarantees are those of
    /// ``every(_:_:offset:ttl:options:_:)-(_,_,_,_,_,(Redlock.JobRun)->Void)``.
    public func every(
        _ period: Duration, _ name: String, offset: Duration = .zero, limits: JobLimits, ttl: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (JobRun) async throws -> Void
    ) async throws(RedlockError) {
        guard Self.jobPeriods.contains(period) else {
            throw RedlockError(.invalidConfiguration, "the period of a job is \(period); it must be 1 s to 366 days", resource: name)
        }
        let periodMs = Nanoseconds(period).wholeMilliseconds
        let schedule = JobSchedule(periodMs: periodMs, offsetMs: Nanoseconds(offset).wholeMilliseconds % periodMs, limits: limits)
        try await runJob(name, on: schedule, ttl: ttl, options: options, body: body)
    }

    /// Takes part in a job with any schedule, as `every` does.
    package func runJob(
        _ name: String, on schedule: JobSchedule, ttl: Duration?, options: LeaseOptions,
        body: @escaping @Sendable (JobRun) async throws -> Void
    ) async throws(RedlockError) {
        let period = Duration.milliseconds(schedule.shortestPeriodMs)
        if let fault = Self.fault(of: schedule.limits, options, shortestPeriod: period) {
            throw RedlockError(.invalidConfiguration, fault, resource: name)
        }
        var options = options
        options.reentrant = false
        // The runner waits for the end of an outage itself, however long that takes.
        options.waitingForNodes = .zero
        let shortTTL = min(max(period / 4, .seconds(1)), LockAcquirer.defaultTTL, runtime.configuration.maxTTL.duration)
        let request = try acquirer.request(name, ttl: ttl ?? shortTTL, options)
        try acquirer.validate(request)

        acquirer.jobNames.enter(name, in: runtime)
        defer { acquirer.jobNames.leave(name) }
        var runner = JobRunner(request, schedule, acquirer: acquirer, body: body)
        try await runner.run()
    }

    /// Why a job could not run in each period with these settings; nil if it can.
    private static func fault(of limits: JobLimits, _ options: LeaseOptions, shortestPeriod: Duration) -> String? {
        if let attempts = limits.attempts, attempts < 1 { return "a job's attempts are \(attempts); allow at least 1" }
        if let limit = limits.startWithin, limit < .seconds(1) { return "a job's startWithin is \(limit); allow at least 1 s" }
        guard let atLeast = options.atLeast, atLeast >= shortestPeriod else { return nil }
        return "atLeast is \(atLeast), so it would block the job's next period, which can begin after \(shortestPeriod); "
            + "leave atLeast out, because a job runs once in each period without it"
    }
}
