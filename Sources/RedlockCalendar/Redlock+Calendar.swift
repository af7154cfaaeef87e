public import Redlock

extension Redlock {
    /// Runs `body` once for each time of a calendar schedule, in one of the processes that make this call.
    ///
    /// ```swift
    /// try await redlock.every(.day(at: "03:00", in: "Europe/Berlin"), "report") { try await writeReport() }
    /// ```
    ///
    /// Apart from where periods begin, this is the `every` of the module `Redlock`, with the same retries and guarantees. The
    /// nodes' clocks say what time it is.
    ///
    /// - Parameters:
    ///   - schedule: The times at which the job's periods begin.
    ///   - name: The name of the job, which is also the name of the lock that a run holds.
    ///   - limits: How late a run may start, and how many attempts a period gets. Without them, a job that is deployed at noon
    ///     runs at once, because the current period has no completed run.
    ///   - ttl: How long the nodes keep the lock if a process dies during a run. By default 30 s, or `maxTTL` if that is less.
    ///   - options: How the lease is kept. By default, it extends itself. Set `maximumHold` to cancel a run that hangs.
    ///   - body: The work. It receives the `JobRun`, and may omit that parameter. A body that returns counts as completed, so
    ///     it must throw if it stops early.
    /// - Throws: `RedlockError` with `invalidConfiguration`, as for an unknown time zone, or with `shutDown`.
    public func every(
        _ schedule: CalendarSchedule, _ name: String, limits: JobLimits = JobLimits(), ttl: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (JobRun) async throws -> Void
    ) async throws(RedlockError) {
        let periods = JobPeriods(try ScheduledTimes(schedule, of: name))
        let jobSchedule = JobSchedule(limits: limits) { periods.period(containing: $0) }
        try await runJob(name, on: jobSchedule, ttl: ttl, options: options, body: body)
    }

    /// Runs a `body` without parameters once for each time of a calendar schedule, in one of the processes that make this call.
    ///
    /// The parameters, errors and guarantees are those of the `every` whose body receives the `JobRun`.
    @_disfavoredOverload
    public func every(
        _ schedule: CalendarSchedule, _ name: String, limits: JobLimits = JobLimits(), ttl: Duration? = nil,
        options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (()) async throws -> Void
    ) async throws(RedlockError) {
        try await every(schedule, name, limits: limits, ttl: ttl, options: options) { (_: JobRun) in try await body(()) }
    }
}
