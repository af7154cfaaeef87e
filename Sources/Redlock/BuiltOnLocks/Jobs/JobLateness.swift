import RedlockCore

/// Decides whether a job is overdue, from what each check of one process has seen. Has no clock and no I/O.
///
/// `JobStatus` does the same for a reader that knows neither the schedule nor what is in the way.
struct JobLateness {
    /// What has kept a check from running the job, and the words for it.
    typealias Sighting = (obstacle: JobObstacle, detail: String)

    struct Overdue: Equatable {
        let sinceMs: Int64
        let obstacle: JobObstacle
        let detail: String
    }

    /// When this process first found the job without a record. Such a job is due at once.
    private var firstCheckMs: Int64?
    private var previousObstacle: JobObstacle?

    /// Records the result of a check, and returns why the job is overdue; nil if it is not.
    mutating func judge(_ record: JobRecord?, blockedBy sighting: Sighting?, on schedule: JobSchedule, at timeMs: Int64) -> Overdue? {
        // An obstacle must be seen twice, because a late job's lock is also held by the process that is just starting it.
        let isLasting = sighting?.obstacle == previousObstacle || sighting?.obstacle == .tooLate
        previousObstacle = sighting?.obstacle
        firstCheckMs = record == nil ? firstCheckMs ?? timeMs : nil
        if let record, record.isRetired { return nil }
        if let record, record.isFromTheFuture(at: timeMs) {
            let detail = "its period begins at \(TimeText.utc(millisecondsSince1970: record.periodStartMs))"
            return Overdue(sinceMs: record.periodStartMs, obstacle: .futureRecord, detail: detail)
        }
        guard let sighting, isLasting else { return nil }
        let dueMs = record.map { Self.dueTime(after: $0, blockedBy: sighting.obstacle, on: schedule) } ?? firstCheckMs ?? timeMs
        // Waiting cannot help a run that may no longer start.
        let toleranceMs =
            sighting.obstacle == .tooLate ? 0 : JobStatus.toleranceMs(forPeriodOf: schedule.period(containing: timeMs).lengthMs)
        return timeMs > dueMs + toleranceMs ? Overdue(sinceMs: dueMs, obstacle: sighting.obstacle, detail: sighting.detail) : nil
    }

    /// An attempt that may still be under way has until the next period, unless the lock shows that it is over.
    private static func dueTime(after record: JobRecord, blockedBy obstacle: JobObstacle, on schedule: JobSchedule) -> Int64 {
        let mayBeRunning = record.state == .started && obstacle != .foreignKey && obstacle != .cooldown
        return mayBeRunning ? schedule.nextPeriodStart(after: record) : schedule.dueTime(after: record)
    }
}
