import Redlock
package import RedlockCore
package import RedlockHistory

/// A job as one process runs it. Times are in nanoseconds, and chances are out of 16.
package struct JobPlan: Hashable, Sendable {
    package let name: String
    package var settings: JobSettings
    /// How long a body works at most, unless it hangs.
    package var longestRun: Int64
    package var failures = 2
    /// The chance that a body hangs, for up to `longestStall`.
    package var hangs = 0
    package var maximumHold: Nanoseconds?
    var limits = Redlock.JobLimits()

    package init(_ name: String, _ settings: JobSettings, longestRun: Int64) {
        self.name = name
        self.settings = settings
        self.longestRun = longestRun
    }

    /// For how long a body or a key stops the job at most. That is well above the time in which the checkers demand a warning.
    var longestStall: Int64 { settings.period.count * 4 + 40_000_000_000 }
}

/// The workload of jobs.
extension LockUser {
    /// Takes part in jobs until the task is cancelled or the client shuts down.
    package func takePart(in jobs: [JobPlan]) async {
        await withTaskGroup { group in
            for job in jobs { group.addTask { await takePart(in: job) } }
        }
    }

    private func takePart(in job: JobPlan) async {
        note(.job(job.name, .joins(job.settings)), 0)
        // A call that ends by itself has not left the job, so the checkers miss its runs.
        await withTaskCancellationHandler {
            if job.settings.kind == .cooldown { await runWithCooldown(job) } else { await runPeriodically(job) }
        } onCancel: {
            note(.job(job.name, .leaves), 0)
        }
    }

    private func runPeriodically(_ job: JobPlan) async {
        var options = LeaseOptions.extending
        options.maximumHold = job.maximumHold?.duration
        let (period, offset) = (job.settings.period.duration, job.settings.offset.duration)
        try? await redlock?.every(period, job.name, offset: offset, limits: job.limits, options: options) { run in
            let periodStartMs = Nanoseconds(run.periodStart).wholeMilliseconds
            try await perform(job, .began(periodStartMs: periodStartMs, missedPeriods: run.missedPeriods), under: run.lease)
        }
    }

    /// Tries the job again and again, like a scheduler that leaves the period to `atLeast`.
    private func runWithCooldown(_ job: JobPlan) async {
        let longestSleep = min(job.settings.period.count / 4, 3_000_000_000)
        while !Task.isCancelled, !isShutDown {
            _ = try? await redlock?.withLockIfAvailable(job.name, options: .extending(atLeast: job.settings.period.duration)) {
                try await perform(job, .began(periodStartMs: 0, missedPeriods: 0), under: $0)
            }
            await sleep(draw { $0.between(longestSleep / 2, longestSleep) })
        }
    }

    /// The body of a run. After a cancellation, it may finish the work, throw, or return early as a `for await` loop does.
    private func perform(_ job: JobPlan, _ beginning: JobEvent, under lease: Lease) async throws(JobFailure) {
        let id = newLease()
        note(.job(job.name, beginning), id)
        let longest = chance(job.hangs) ? job.longestStall : job.longestRun
        let end = max(self.end(after: draw { $0.between(0, longest) }), now)
        let ignoresStop = chance(options.ignoresStop)
        await withTaskCancellationHandler {
            while now < end, !Task.isCancelled || ignoresStop { await sleep(min(end - now, 500_000_000)) }
        } onCancel: {
            note(.job(job.name, .cancelled), id)
        }
        // The cancellation may still be on its way, as after a freeze.
        if !lease.isKept, !Task.isCancelled { note(.job(job.name, .cancelled), id) }
        let isCompleted = now >= end && !chance(job.failures)
        note(.job(job.name, isCompleted ? .completed : .failed), id)
        let returnsEarly = Task.isCancelled && id.isMultiple(of: 2)
        if !isCompleted, !returnsEarly { throw JobFailure() }
    }
}

private struct JobFailure: Error {}
