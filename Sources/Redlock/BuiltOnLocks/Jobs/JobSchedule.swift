import RedlockCore

/// The time for which one completed run of a job suffices, in milliseconds since 1970. The end is not part of it.
package struct JobPeriod: Hashable, Sendable {
    package let startMs: Int64
    package let endMs: Int64

    package init(startMs: Int64, endMs: Int64) {
        self.startMs = startMs
        self.endMs = endMs
    }

    package var lengthMs: Int64 { endMs - startMs }
}

/// Decides when a periodic job is due, from its `JobRecord` and the nodes' time. Has no clock and no I/O.
///
/// All times are milliseconds since 1970 by the nodes' clocks, and all spans are milliseconds.
package struct JobSchedule: Sendable {
    /// What a process does next.
    enum Step: Equatable {
        case wait(untilMs: Int64)
        /// The job is due, and this is the record of its next attempt.
        case run(JobRecord)
        /// The job is due, but `startWithin` has passed.
        case skip(untilMs: Int64)
    }

    let limits: Redlock.JobLimits
    private let periodContaining: @Sendable (Int64) -> JobPeriod

    /// The longest time between two attempts to take the lock of a job that is due.
    private static let longestPollMs: Int64 = 10_000
    /// How far a record may be ahead of the nodes' time, beyond one period, and still be obeyed.
    private static let largestSkewMs: Int64 = 3_600_000
    /// The years 1970 to 9999.
    private static let validTimes: ClosedRange<Int64> = 0...253_402_300_799_999
    /// Where and how far `shortestPeriodMs` looks: from 2026, because the nodes' time is not known when a job is checked.
    private static let sampleTimeMs: Int64 = 1_767_225_600_000
    private static let sampleSize = 16
    /// How many missed periods are counted one by one. Further ones are taken to have the same mean length.
    private static let mostCountedPeriods: Int64 = 1_000

    /// - Parameter periodContaining: A pure function. Its periods must be at least 1 s long, and follow each other without gaps.
    package init(limits: Redlock.JobLimits = .init(), periodContaining: @escaping @Sendable (Int64) -> JobPeriod) {
        self.limits = limits
        self.periodContaining = periodContaining
    }

    /// A schedule whose periods have one length, and begin `offsetMs` after its multiples.
    package init(periodMs: Int64, offsetMs: Int64, limits: Redlock.JobLimits = .init()) {
        self.init(limits: limits) { timeMs in
            let remainder = (timeMs - offsetMs) % periodMs
            let startMs = timeMs - (remainder < 0 ? remainder + periodMs : remainder)
            return JobPeriod(startMs: startMs, endMs: startMs + periodMs)
        }
    }

    // MARK: Periods

    package func period(containing timeMs: Int64) -> JobPeriod {
        periodContaining(min(max(timeMs, Self.validTimes.lowerBound), Self.validTimes.upperBound))
    }

    /// The length of the shortest of some consecutive periods, which are enough for a week or a year of a calendar.
    var shortestPeriodMs: Int64 {
        let periods = sequence(first: period(containing: Self.sampleTimeMs)) { period(containing: $0.endMs) }
        return periods.prefix(Self.sampleSize).map(\.lengthMs).min() ?? 0
    }

    /// The start of the first period that needs a run of its own after that of `record`.
    ///
    /// The record may come from another schedule. A period that starts soon after the recorded one, within half of the
    /// shorter of the two, is then the same period moved. So after a run at 03:00, a daily job that is moved to 04:00 or to
    /// 02:00 runs next on the following day, and one that is changed to five minutes runs at 03:05. A start that this
    /// schedule also has is not moved, so a Wednesday that is added to a Monday needs its own run.
    package func nextPeriodStart(after record: JobRecord) -> Int64 {
        let recorded = period(of: record)
        let surrounding = period(containing: recorded.startMs)
        let next = period(containing: surrounding.endMs)
        let isNear = next.startMs - recorded.startMs <= min(recorded.lengthMs, next.lengthMs) / 2
        let isSamePeriodMoved = isNear && surrounding.startMs != recorded.startMs
        return isSamePeriodMoved ? next.endMs : next.startMs
    }

    /// The period of a record. One that does not tell is taken to be as long as this schedule's.
    private func period(of record: JobRecord) -> JobPeriod {
        let startMs = record.periodStartMs
        return record.period ?? JobPeriod(startMs: startMs, endMs: startMs + period(containing: startMs).lengthMs)
    }

    /// Whether a record is obeyed at `timeMs`. One from the far future would stop the job until then.
    func isPlausible(_ record: JobRecord, at timeMs: Int64) -> Bool {
        guard record.isFromTheFuture(at: timeMs), !record.isRetired else { return true }
        return record.periodStartMs <= timeMs + period(containing: timeMs).lengthMs + Self.largestSkewMs
    }

    // MARK: When the job is due

    /// How often a process asks for the lock of a job that is due, while another process has it. This is also the
    /// backoff after the first failure.
    static func pollIntervalMs(in period: JobPeriod) -> Int64 { min(period.lengthMs / 20, longestPollMs) }

    /// How long after the failure of an attempt the next one may begin. The time doubles with each attempt, up to a
    /// quarter of the period.
    static func backoff(afterAttempt attempt: Int, in period: JobPeriod) -> Int64 {
        let doublings = min(max(attempt - 1, 0), 32)
        return min(pollIntervalMs(in: period) << doublings, period.lengthMs / 4)
    }

    /// When the job is due after `record`, which may be in the past.
    func dueTime(after record: JobRecord) -> Int64 {
        if record.awaitsRequestedRun { return record.retryAtMs }
        let nextPeriodMs = nextPeriodStart(after: record)
        let needsRetry = record.attempt > 0 && record.state != .completed
        let attempts = record.attemptsBeforeRequest + record.attempt
        let mayRetry = attempts < limits.attempts ?? .max && !isTooLate(record.retryAtMs, for: record)
        return needsRetry && mayRetry ? min(record.retryAtMs, nextPeriodMs) : nextPeriodMs
    }

    /// What follows `record` at `timeMs`. No limit applies to the run that an operator has asked for.
    func step(after record: JobRecord?, at timeMs: Int64) -> Step {
        if let record, record.awaitsRequestedRun { return .run(attempt(after: record, at: timeMs)) }
        if let record {
            let dueMs = dueTime(after: Self.withoutWrongBackoff(record, at: timeMs))
            if dueMs > timeMs { return .wait(untilMs: dueMs) }
        }
        let next = attempt(after: record, at: timeMs)
        return isTooLate(timeMs, for: next) ? .skip(untilMs: nextPeriodStart(after: next)) : .run(next)
    }

    /// A backoff that began by a clock that was ahead is over. Otherwise it would delay the retry by the clock's error.
    private static func withoutWrongBackoff(_ record: JobRecord, at timeMs: Int64) -> JobRecord {
        guard let lastMs = record.endedAtMs ?? record.beganAtMs, JobRecord.isFuture(lastMs, at: timeMs) else { return record }
        var corrected = record
        if !record.isFromTheFuture(at: timeMs) { corrected.retryAtMs = timeMs }
        return corrected
    }

    private func isTooLate(_ timeMs: Int64, for record: JobRecord) -> Bool {
        guard let limit = limits.startWithin else { return false }
        return timeMs - period(of: record).startMs > Nanoseconds(limit).wholeMilliseconds
    }

    // MARK: New records

    /// The record of the attempt that follows `record` and begins at `timeMs`.
    private func attempt(after record: JobRecord?, at timeMs: Int64) -> JobRecord {
        var attempt = record ?? JobRecord(idleSince: timeMs)
        var period = period(containing: timeMs)
        if let record, timeMs < nextPeriodStart(after: record) {
            if record.period?.lengthMs != 0 { period = self.period(of: record) }
            attempt.attempt += 1
        } else {
            attempt.periodStartMs = max(period.startMs, record.map { $0.periodStartMs + 1 } ?? .min)
            attempt.attempt = 1
            attempt.attemptsBeforeRequest = 0
            attempt.missedPeriods = record.map { missedPeriods(from: $0, to: period) } ?? 0
            attempt.isRequested = record?.awaitsRequestedRun ?? false
        }
        attempt.state = .started
        attempt.isReopened = false
        attempt.cron = nil
        attempt.period = period
        attempt.beganAtMs = timeMs
        attempt.endedAtMs = nil
        attempt.retryAtMs = timeMs + Self.backoff(afterAttempt: attempt.attempt, in: period)
        attempt.dueAtMs = dueTime(after: attempt)
        return attempt
    }

    /// The record of `attempt` after it has ended at `timeMs`.
    func outcome(of attempt: JobRecord, isCompleted: Bool, at timeMs: Int64) -> JobRecord {
        var outcome = attempt
        outcome.end(isCompleted: isCompleted, at: timeMs)
        outcome.retryAtMs = timeMs + Self.backoff(afterAttempt: attempt.attempt, in: period(of: attempt))
        outcome.dueAtMs = dueTime(after: outcome)
        return outcome
    }

    /// `record` with what this schedule knows and its writer did not, so that a changed schedule does not look overdue.
    func annotating(_ record: JobRecord, at timeMs: Int64) -> JobRecord {
        var record = record
        record.cron = nil
        let current = period(containing: timeMs)
        if record.period == nil, record.periodStartMs == current.startMs { record.period = current }
        record.dueAtMs = max(record.dueAtMs ?? .min, dueTime(after: record))
        return record
    }

    // MARK: Missed periods

    /// How many periods have ended without a completed run, from that of `record` up to `current`.
    private func missedPeriods(from record: JobRecord, to current: JobPeriod) -> Int {
        let isRerun = record.isRequested && record.lastSuccessMs ?? .min >= period(of: record).startMs
        let isUnfinished = record.attempt > 0 && record.state != .completed && !isRerun
        return Int(clamping: periodsWithoutAttempt(after: record, before: current)) + (isUnfinished ? 1 : 0)
    }

    /// Nobody knows when a schedule was changed, so only periods count that both schedules would have had.
    private func periodsWithoutAttempt(after record: JobRecord, before current: JobPeriod) -> Int64 {
        guard let recorded = record.period else { return 0 }
        let firstMs = nextPeriodStart(after: record)
        if recorded.lengthMs == 0 { return countPeriods(from: max(firstMs, record.dueAtMs ?? firstMs), to: current.startMs) }
        if recorded == period(containing: recorded.startMs) { return countPeriods(from: firstMs, to: current.startMs) }
        return max(current.startMs - max(firstMs, recorded.endMs), 0) / max(recorded.lengthMs, current.lengthMs)
    }

    private func countPeriods(from startMs: Int64, to endMs: Int64) -> Int64 {
        var count: Int64 = 0
        var timeMs = startMs
        while timeMs < endMs {
            if count == Self.mostCountedPeriods { return count + (endMs - timeMs) / max((timeMs - startMs) / count, 1) }
            timeMs = period(containing: timeMs).endMs
            count += 1
        }
        return count
    }
}
