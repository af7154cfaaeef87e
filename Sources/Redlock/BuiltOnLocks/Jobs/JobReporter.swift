import Logging
import RedlockCore
import RedlockNode
import Synchronization

/// Why a periodic job does not run although it should. The raw value is a label in the metrics.
enum JobObstacle: String, CaseIterable, Sendable {
    /// The lock has a holder that is no run of the job.
    case held
    /// The previous run has not ended.
    case longRun = "long_run"
    case cooldown
    case foreignKey = "foreign_key"
    case outage
    /// The votes for the lock stay split, so that it has no holder and cannot be taken.
    case tied
    /// `JobLimits.startWithin` has passed.
    case tooLate = "too_late"
    case futureRecord = "future_record"

    /// What an operator can do, where the error that shows the obstacle does not say so.
    fileprivate var advice: String? {
        switch self {
        case .held: "no other lock may have the name of a job"
        case .longRun: "set maximumHold to cancel a run that hangs, and make the closure honor cancellation"
        case .cooldown: "end the cooldown with `redlock release NAME --force`, and use no atLeast or --at-least with the job's name"
        case .tooLate: "`redlock jobs NAME --run-now` starts it now"
        case .futureRecord: "correct the nodes' clocks, and then run `redlock jobs NAME --repair`"
        case .foreignKey, .outage, .tied: nil
        }
    }
}

/// The values of one job's gauges in one process.
struct JobLevels: Hashable, Sendable {
    var lastSuccessMs: Int64?
    /// The length of the period in which the last success fell; 0 if the job is retired, or this process has left it.
    var periodMs: Int64 = 0
    /// Why the job is overdue; nil if it is not.
    var obstacle: JobObstacle?
}

/// Tells the log and the metrics what happens to one periodic job in this process.
final class JobReporter: Sendable {
    /// A lasting condition, which is logged only once.
    private enum Notice: Hashable {
        case overdue(sinceMs: Int64, JobObstacle)
        case ignored(periodStartMs: Int64)
        case retired(revision: Int64)
    }

    /// How many notices are remembered. More than one, because obstacles can alternate.
    private static let noticeLimit = 8

    private let name: String
    private let coordinator: QuorumCoordinator
    private let schedule: JobSchedule
    private let state = Mutex<(notices: [Notice], levels: JobLevels?)>(([], nil))
    /// Whether the warning of `completionIsNotStored` still lacks its all-clear.
    private let hasUnstoredCompletion = Atomic(false)

    init(of request: LockRequest, _ schedule: JobSchedule, in runtime: ClientRuntime) {
        name = request.resource
        coordinator = runtime.coordinator(of: request.key)
        self.schedule = schedule
    }

    // MARK: Runs

    func began(_ attempt: JobRecord, after previous: JobRecord?) {
        if let previous, previous.state == .started {
            note(.jobAbandoned)
            log(.warning, "a job's last run left no result, because its process died or lost the lock", reason: text(of: previous))
        }
        if attempt.missedPeriods > 0, attempt.periodStartMs != previous?.periodStartMs {
            note(.jobMissed(periods: attempt.missedPeriods))
            let count = attempt.missedPeriods == 1 ? "1 period" : "\(attempt.missedPeriods) periods"
            log(.warning, "a job has missed periods, and now runs once for the current one", reason: "\(count) without a completed run")
        }
        log(.info, "a job begins", reason: text(of: attempt))
    }

    /// - Parameter isStopping: Whether the process is leaving the job, which explains a failure.
    func ended(_ outcome: JobRecord, failure: (any Error)?, after duration: Nanoseconds, isStopping: Bool) {
        note(.jobEnded(isCompleted: failure == nil, after: duration))
        guard let failure else {
            log(.info, "a job has completed", reason: "\(text(of: outcome)) took \(TimeText.span(duration))")
            return
        }
        let message: Logger.Message =
            outcome.isGivenUp ? "a job has failed, and waits for its next period" : "a job has failed, and will be tried again"
        log(isStopping && !outcome.isGivenUp ? .warning : .error, message, reason: "\(text(of: outcome)): \(failure)")
        // Some errors, such as PostgresNIO's, keep their cause out of their description, because it may hold private data.
        log(.debug, "a job's error in detail", reason: "\(text(of: outcome)): \(String(reflecting: failure))")
    }

    func lastAttemptIsAbandoned(_ attempt: JobRecord) {
        log(.error, "a job's run has left no result, and its limits allow no other before the next period", reason: text(of: attempt))
    }

    func completionIsNotStored() {
        hasUnstoredCompletion.store(true, ordering: .relaxed)
        log(.warning, "a job has completed, but too few nodes have stored that; if this process exits first, another may run it again")
    }

    /// Whether `completionIsNotStored` was reported, and no `recordIsStored` since.
    var awaitsStoredCompletion: Bool { hasUnstoredCompletion.load(ordering: .relaxed) }

    func recordIsStored() {
        guard hasUnstoredCompletion.exchange(false, ordering: .relaxed) else { return }
        log(.notice, "enough nodes have now stored a job's latest run")
    }

    // MARK: Conditions

    func outage(reason: String) { log(.warning, "a job cannot run, if it is due, until a quorum of the nodes serves it", reason: reason) }

    func outageEnded() { log(.notice, "a quorum of the nodes serves a job again") }

    func overdue(sinceMs: Int64, because obstacle: JobObstacle, _ detail: String) {
        guard isNew(.overdue(sinceMs: sinceMs, obstacle)) else { return }
        let reason = [detail, obstacle.advice].compactMap(\.self).joined(separator: "; ")
        if obstacle == .futureRecord {
            log(.warning, "a job's record is from the future, so the job does not run until then", reason: reason)
        } else {
            log(.warning, "a job is overdue", reason: "it has been due since \(TimeText.utc(millisecondsSince1970: sinceMs)): \(reason)")
        }
    }

    func ignored(_ record: JobRecord) {
        guard isNew(.ignored(periodStartMs: record.periodStartMs)) else { return }
        log(.warning, "a job's record is from the far future, and is ignored; check the nodes' clocks", reason: text(of: record))
    }

    func retired(_ record: JobRecord) {
        guard isNew(.retired(revision: record.revision)) else { return }
        log(.warning, "a job is retired, so it does not run; remove its call of `every`, or run `redlock jobs NAME --resume`")
    }

    /// Sets the job's gauges.
    func show(_ record: JobRecord?, overdueBecause obstacle: JobObstacle?) {
        var levels = JobLevels(lastSuccessMs: record?.lastSuccessMs, obstacle: obstacle)
        if let timeMs = levels.lastSuccessMs, record?.isRetired == false { levels.periodMs = schedule.period(containing: timeMs).lengthMs }
        show(levels)
    }

    /// Sets the gauges of a job that this process has left. It would not learn of a later run or of a retirement, so it
    /// expects no run.
    func showDeparture(_ record: JobRecord?) { show(JobLevels(lastSuccessMs: record?.lastSuccessMs)) }

    private func show(_ levels: JobLevels) {
        let isChanged = state.withLock { state in
            defer { state.levels = levels }
            return state.levels != levels
        }
        if isChanged { note(.jobLevels(name: name, levels)) }
    }

    private func isNew(_ notice: Notice) -> Bool {
        state.withLock { state in
            guard !state.notices.contains(notice) else { return false }
            state.notices = state.notices.suffix(Self.noticeLimit - 1) + [notice]
            return true
        }
    }

    private func text(of record: JobRecord) -> String {
        let start = TimeText.utc(millisecondsSince1970: record.period?.startMs ?? record.periodStartMs)
        return "attempt \(record.attempt) in the period from \(start)\(record.isRequested ? ", at an operator's request" : "")"
    }

    private func log(_ level: Logger.Level, _ message: Logger.Message, reason: String? = nil) {
        coordinator.logger.log(level, message, resource: name, reason: reason)
    }

    private func note(_ event: MetricsReport.Event) { coordinator.submit(.note(event)) }
}
