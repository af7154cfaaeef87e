/// What a `JobRecord` means at a time, for a reader that does not know the job's schedule. Pure.
package enum JobStatus: String, Sendable {
    /// The job is not due yet.
    case waiting
    /// The job should begin about now.
    case due
    case running
    /// The job has been due for longer than its tolerance, or a run has outlasted its period by that much. A job of cron without
    /// a due time is overdue once its last start is too long ago even for a monthly job.
    case overdue
    /// A clock that was ahead has written the record, which delays the job until that time. `JobChange.repair` corrects it.
    case fromTheFuture
    case retired
    /// The record does not say when the job is due. A process that calls `every` adds that; for cron, see `CronSchedule`.
    case unknown

    /// More than the longest month, with the hour that summer time adds.
    private static let monthMs: Int64 = 32 * 86_400_000

    /// - Parameter isLockHeld: Whether the job's lock has a holder. A cooldown or another program's key is none.
    package init(of record: JobRecord, at timeMs: Int64, isLockHeld: Bool) {
        let toleranceMs = Self.toleranceMs(forPeriodOf: record.period?.lengthMs ?? .max)
        if record.isRetired {
            self = .retired
        } else if record.isFromTheFuture(at: timeMs) {
            self = .fromTheFuture
        } else if let cron = record.cron, record.dueAtMs == nil,
            timeMs - (record.beganAtMs ?? record.periodStartMs) >= max(Self.monthMs, 2 * (cron.longestGapMs ?? 0))
        {
            self = .overdue
        } else if record.state == .started, isLockHeld {
            let nextPeriodMs = record.period.map { max($0.endMs, record.dueAtMs ?? .min) } ?? timeMs
            let mayHaveLongerPeriod = record.cron != nil && record.dueAtMs == nil
            self = timeMs > nextPeriodMs + toleranceMs && !mayHaveLongerPeriod ? .overdue : .running
        } else if let dueAtMs = record.dueAtMs {
            self = timeMs < dueAtMs ? .waiting : timeMs > dueAtMs + toleranceMs ? .overdue : .due
        } else if record.cron != nil, let period = record.period, timeMs < period.endMs {
            self = .waiting
        } else {
            self = .unknown
        }
    }

    /// How long a job may be due before it is overdue: half a period, but at least 5 s and at most 5 minutes.
    package static func toleranceMs(forPeriodOf lengthMs: Int64) -> Int64 { min(max(lengthMs / 2, 5_000), 300_000) }
}
