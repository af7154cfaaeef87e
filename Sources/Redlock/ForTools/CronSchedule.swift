/// What one start of `redlock run --once-per` knows of cron's schedule, and the records that follow from that. Pure.
///
/// **Problem.** Cron lines for each night, for weekdays, and for once a week or month all say `--once-per 24h`. A day
/// without a run is a fault only for the first.
///
/// **Idea.** Such a job is expected on the next day only after runs on seven days in a row, which no other of these
/// lines produces. Until then its record has no due time, and keeps the longest gap between its runs instead, by which
/// `JobStatus` tells a rare job from a dead one. A shorter period is taken at its word.
package struct CronSchedule: Hashable, Sendable {
    /// The period of this start, in milliseconds since 1970. The start may come a little before it.
    package let period: JobPeriod
    /// When cron starts the job again, if it does so in each period.
    package let nextStartMs: Int64
    /// Nil without `--at`.
    private let start: JobRecord.CronStart?

    private static let dayMs: Int64 = 86_400_000
    private static let streakOfDailyJob = 7

    package init(period: JobPeriod, nextStartMs: Int64, start: JobRecord.CronStart? = nil) {
        self.period = period
        self.nextStartMs = nextStartMs
        self.start = start
    }

    /// Returns this schedule as read by a clock that is `skewMs` ahead.
    ///
    /// The shift is rounded to whole seconds, which keeps a start at 02:00 from showing as 01:59:59.
    func shifted(by skewMs: Int64) -> CronSchedule {
        let shiftMs = (skewMs + 500 * skewMs.signum()) / 1_000 * 1_000
        let shifted = JobPeriod(startMs: period.startMs + shiftMs, endMs: period.endMs + shiftMs)
        return CronSchedule(period: shifted, nextStartMs: nextStartMs + shiftMs, start: start)
    }

    /// The record of the run that begins at `timeMs`, which wins the merge with `stored`.
    package func attempt(after stored: JobRecord?, at timeMs: Int64) -> JobRecord {
        // A record from the future does not stop cron, so it would only hide this run.
        let previous = stored.map { JobChange.repair.applied(to: $0, at: timeMs) ?? $0 }
        let startMs = min(period.startMs, timeMs)
        let orderMs = max(startMs, previous.map { $0.periodStartMs + 1 } ?? .min)
        var attempt = JobRecord(periodStartMs: orderMs, attempt: 1, state: .started, retryAtMs: period.endMs)
        attempt.period = JobPeriod(startMs: startMs, endMs: period.endMs)
        attempt.beganAtMs = timeMs
        attempt.lastSuccessMs = previous?.lastSuccessMs
        attempt.revision = previous?.revision ?? 0

        var streak = 1
        var longestGapMs: Int64?
        if let previous, let cron = previous.cron, let distance = periods(since: previous) {
            longestGapMs = max(cron.longestGapMs ?? 0, Int64(distance) * period.lengthMs)
            if distance <= 1 { streak = cron.streak + distance }
            if distance == 0 {
                attempt.attempt = previous.attempt + 1
                attempt.missedPeriods = previous.missedPeriods
            } else {
                let withoutRun = previous.dueAtMs == nil ? 0 : distance - 1
                attempt.missedPeriods = withoutRun + (previous.state == .completed ? 0 : 1)
            }
        }
        attempt.cron = JobRecord.Cron(periodMs: period.lengthMs, streak: min(streak, Self.streakOfDailyJob), start: start)
        if period.lengthMs < Self.dayMs || streak >= Self.streakOfDailyJob {
            attempt.dueAtMs = nextStartMs
        } else {
            attempt.cron?.longestGapMs = longestGapMs
        }
        return attempt
    }

    /// The record of `attempt` after its command has ended at `timeMs`.
    package func outcome(of attempt: JobRecord, exitStatus: Int?, at timeMs: Int64) -> JobRecord {
        var outcome = attempt
        outcome.end(isCompleted: exitStatus == 0, at: timeMs)
        outcome.cron?.exitStatus = exitStatus
        if let dueAtMs = attempt.dueAtMs, dueAtMs < timeMs {
            // Cron does not make up for the starts that this run has blocked.
            let blockedStarts = (timeMs - dueAtMs) / period.lengthMs + 1
            outcome.dueAtMs = dueAtMs + blockedStarts * period.lengthMs
        }
        return outcome
    }

    /// How many periods this one comes after that of a record; nil if the record has another schedule, or no run.
    ///
    /// The count is rounded, because summer time and the machines' clocks move the periods.
    private func periods(since record: JobRecord) -> Int? {
        guard record.cron?.periodMs == period.lengthMs, record.attempt > 0, let recorded = record.period else { return nil }
        let distanceMs = max(period.endMs - recorded.endMs, 0)
        return Int(clamping: (distanceMs + period.lengthMs / 2) / period.lengthMs)
    }
}
