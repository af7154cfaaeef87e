import RedlockCore

extension Redlock {
    /// One attempt to run a periodic job. `every` passes it to its body.
    public struct JobRun: Sendable {
        /// The lease on the job's lock. Do not release it: `every` does that after it has stored the outcome.
        public let lease: Lease
        /// When the period of this run began, as the time since 1970-01-01 00:00 UTC by the nodes' clocks.
        ///
        /// All attempts of a period have the same value, so it serves as an idempotency key.
        public let periodStart: Duration
        /// The number of this attempt within its period, from 1.
        public let attempt: Int
        /// How many periods have ended without a completed run since the previous attempt, on any machine.
        public let missedPeriods: Int

        /// The fencing token of the job's lock: see ``Lease/fencingToken``.
        public var fencingToken: UInt64 { lease.fencingToken }
    }

    private static let jobPeriods = Duration.seconds(1)...Duration.seconds(366 * 86_400)

    /// Runs `body` once in each period, in one of the processes that make this call.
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
    /// when a `ServiceGroup` around it begins to shut down, which lets the body finish.
    ///
    /// **Guaranteed:** as with `withLock`, the body is cancelled before another process can run the job. While the nodes
    /// store that a run has completed, no other begins in that period.
    ///
    /// **Not guaranteed:** exactly one run. If a process dies or loses the nodes between the end of its work and storing
    /// that, the work is repeated. <doc:ScheduledJobs> has the details.
    ///
    /// - Parameters:
    ///   - period: The length of a period: 1 s to 366 days, in whole milliseconds.
    ///   - name: The name of the job, which is also the name of the lock that a run holds.
    ///   - offset: How long after the usual time each period begins. With three hours, a daily job runs at 03:00 UTC.
    ///   - ttl: How long the nodes keep the lock if a process dies during a run. By default a quarter of the period,
    ///     but at least 1 s, and at most 30 s and `maxTTL`. The ttl does not limit how long the body may run.
    ///   - options: How the lease is kept. By default, it extends itself. Set `maximumHold` to cancel a run that hangs.
    ///   - body: The work. It receives the ``JobRun``, and may omit that parameter. A body that returns counts as
    ///     completed, so it must throw if it stops early.
    /// - Throws: ``RedlockError`` with `invalidConfiguration`, or with `shutDown` within a minute of the client's
    ///   shutdown.
    public func every(
        _ period: Duration, _ name: String, offset: Duration = .zero, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (JobRun) async throws -> Void
    ) async throws(RedlockError) {
        guard Self.jobPeriods.contains(period) else {
            throw RedlockError(.invalidConfiguration, "the period of a job is \(period); it must be 1 s to 366 days", resource: name)
        }
        let periodMs = Nanoseconds(period).wholeMilliseconds
        let schedule = JobSchedule(periodMs: periodMs, offsetMs: Nanoseconds(offset).wholeMilliseconds % periodMs)

        var options = options
        options.reentrant = false
        // The runner waits for the end of an outage itself, however long that takes.
        options.waitingForNodes = .zero
        let shortTTL = min(max(period / 4, .seconds(1)), Self.defaultTTL, configuration.maxTTL.duration)
        let request = try request(name, ttl: ttl ?? shortTTL, options)
        // Unusable options are refused now, and not when the job is first due.
        _ = try configuration.leaseParameters(request, startedAt: now, giveUpAt: nil)

        var runner = JobRunner(request, schedule, in: self, body: body)
        try await runner.run()
    }
}
