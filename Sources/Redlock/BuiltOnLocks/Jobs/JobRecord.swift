/// What the nodes remember of a periodic job: its latest attempt to run, and what an operator has decided.
///
/// Records are never overwritten blindly. They are *merged*, and the result contains the knowledge of each, so a late
/// or repeated write does no harm. `JobRecord+Text.swift` has the stored form.
///
/// All times are milliseconds since 1970 by the nodes' clocks. A nil means unknown, as in a record with only five fields.
package struct JobRecord: Hashable, Sendable {
    /// How far an attempt to run a job has got.
    package enum State: String, Sendable {
        /// The attempt is under way, or its process has died.
        case started
        case failed
        case completed
    }

    /// What only the record of a run of `redlock run --once-per` has.
    package struct Cron: Hashable, Sendable {
        /// The value of `--once-per`.
        package let periodMs: Int64
        /// How many periods in a row have had a run, as far as `CronSchedule` counts them.
        let streak: Int
        package var exitStatus: Int?
        /// The longest time between two runs of a job that has no due time.
        var longestGapMs: Int64?
        package var start: CronStart?
    }

    /// The value of `--at`, and the time zone that gave it its meaning when the run began.
    package struct CronStart: Hashable, Sendable {
        package let sinceMidnightMs: Int64
        package let utcOffsetMs: Int64

        package init(sinceMidnightMs: Int64, utcOffsetMs: Int64) {
            self.sinceMidnightMs = sinceMidnightMs
            self.utcOffsetMs = utcOffsetMs
        }
    }

    /// The start of the attempt's period, by which records are ordered. An operator's change moves it later, but not `period`.
    package var periodStartMs: Int64
    /// The number of the attempt within its period, from 1. With 0, the period has had none, and `state` is `failed`.
    package var attempt: Int
    package var state: State
    /// The earliest time for another attempt in the same period.
    package var retryAtMs: Int64

    /// The attempt's period, by the schedule of the process that made it. Empty if the job only waits for the next one.
    package var period: JobPeriod?
    /// When the job is due next, for readers that do not know the schedule. Of several schedules, the latest counts.
    package var dueAtMs: Int64?
    package var beganAtMs: Int64?
    package var endedAtMs: Int64?
    /// When a run last completed, in any period.
    package var lastSuccessMs: Int64?
    /// The name of the process that made the attempt. Anyone can write anything here, so escape it before showing it.
    package var holder: String?
    /// What `JobRun.missedPeriods` is for all attempts of the period.
    package var missedPeriods = 0
    /// Whether an operator has asked for the period's attempts.
    package var isRequested = false
    /// Whether a forced release has allowed cron to repeat this completed run. `every` disregards that.
    var isReopened = false
    /// How many attempts the period had before an operator's request, which numbers them from 1 again.
    var attemptsBeforeRequest = 0
    /// Nil unless cron starts the job. A process that calls `every` removes it.
    package var cron: Cron?
    /// Rises with each `JobChange`.
    package var revision: Int64 = 0
    package var isRetired = false

    /// What the name of a job's record has between the client's `keyPrefix` and the job's name.
    package static let namePrefix = "redlock.job:"
    package static let lockNameWarning = "names that begin with \(namePrefix) are for the records of jobs; give the lock another name"
    /// How far a time may be ahead of the nodes' time, because their clocks differ.
    package static let usualSkewMs: Int64 = 10_000

    package init(periodStartMs: Int64, attempt: Int, state: State, retryAtMs: Int64) {
        self.periodStartMs = periodStartMs
        self.attempt = attempt
        self.state = state
        self.retryAtMs = retryAtMs
    }

    /// The record of a job that does not run before its next period begins.
    init(idleSince timeMs: Int64) {
        self.init(periodStartMs: timeMs, attempt: 0, state: .failed, retryAtMs: Self.validNumbers.upperBound)
        period = JobPeriod(startMs: timeMs, endMs: timeMs)
    }

    /// Whether a lock with this name has the key of a job's record.
    package static func isRecordName(_ name: String) -> Bool { name.utf8.starts(with: namePrefix.utf8) }

    mutating func end(isCompleted: Bool, at timeMs: Int64) {
        state = isCompleted ? .completed : .failed
        endedAtMs = timeMs
        if isCompleted { lastSuccessMs = timeMs }
    }

    /// How the latest attempt has ended, or `started`; nil if none is known.
    package var lastOutcome: State? {
        if attempt > 0 { return state }
        guard let endedAtMs else { return beganAtMs == nil ? nil : .started }
        return endedAtMs == lastSuccessMs ? .completed : .failed
    }

    /// Whether the latest attempt has failed, and its period gets no other.
    package var isGivenUp: Bool {
        guard attempt > 0, state == .failed, let period, let dueAtMs else { return false }
        return dueAtMs >= period.endMs
    }

    /// Whether the record can make `redlock run --once-per` skip the job. A cooldown can outlast its period by half.
    package func isClosed(at timeMs: Int64) -> Bool {
        guard state == .completed, !isReopened, let period, !Self.isFuture(beganAtMs ?? periodStartMs, at: timeMs) else { return false }
        return timeMs < period.endMs + period.lengthMs / 2
    }

    /// Whether the revision cannot rise, so that no `JobChange` would hold. Revisions are times, so only damage causes that.
    package var hasLastRevision: Bool { revision == Self.validNumbers.upperBound }

    /// Whether an operator has asked for a run that has not begun.
    var awaitsRequestedRun: Bool { isRequested && attempt == 0 }

    /// Whether the record was written by a clock that was ahead of `timeMs`.
    func isFromTheFuture(at timeMs: Int64) -> Bool { Self.isFuture(periodStartMs, at: timeMs) }

    static func isFuture(_ storedMs: Int64, at timeMs: Int64) -> Bool { storedMs > timeMs + usualSkewMs }

    /// Whether both records describe the same attempt in the same state.
    func isSameAttempt(as other: JobRecord?) -> Bool {
        guard let other else { return false }
        return progress == other.progress && beganAtMs == other.beganAtMs && holder == other.holder
    }
}

// MARK: - Merging

extension JobRecord {
    /// The current record, given those that nodes and processes have. Their order does not matter.
    ///
    /// The attempt that has got furthest wins, and the highest revision says whether the job is retired. A revision outranks
    /// progress only over a record from the future, which is how a repair holds. Otherwise, an operator's change that surfaces
    /// late would undo the runs since.
    package static func merged(_ records: [JobRecord], at timeMs: Int64) -> JobRecord? {
        guard let revision = records.map(\.revision).max() else { return nil }
        let credible = records.filter { $0.revision == revision || !$0.isFromTheFuture(at: timeMs) }.sorted(by: isBehind)
        guard var result = credible.last else { return nil }
        result.revision = revision
        result.isRetired = credible.contains { $0.revision == revision && $0.isRetired }
        result.lastSuccessMs = credible.compactMap(\.lastSuccessMs).filter { !isFuture($0, at: timeMs) }.max() ?? result.lastSuccessMs

        // A record with five fields lacks what others know of its period.
        let ofSamePeriod = credible.filter { $0.periodStartMs == result.periodStartMs }
        result.period = ofSamePeriod.compactMap(\.period).last
        result.isRequested = ofSamePeriod.contains(where: \.isRequested)
        result.missedPeriods = ofSamePeriod.map(\.missedPeriods).max() ?? 0
        result.attemptsBeforeRequest = ofSamePeriod.map(\.attemptsBeforeRequest).max() ?? 0
        let ofSameProgress = ofSamePeriod.filter { $0.progress == result.progress }
        result.dueAtMs = ofSameProgress.compactMap(\.dueAtMs).max()
        result.isReopened = ofSameProgress.contains(where: \.isReopened)
        if ofSameProgress.contains(where: { $0.cron == nil }) { result.cron = nil }
        return result
    }

    /// Within a period, a completion outranks every other attempt. All versions that share a job must agree on this order.
    private var progress: (Int64, Int, Int, Int, Int64) {
        (periodStartMs, state == .completed ? 1 : 0, attempt, state == .failed ? 1 : 0, retryAtMs)
    }

    /// A total order, so that all processes arrive at the same record.
    private static func isBehind(_ a: JobRecord, _ b: JobRecord) -> Bool {
        guard a.progress == b.progress else { return a.progress < b.progress }
        return a != b && (a.beganAtMs ?? .min, a.text) < (b.beganAtMs ?? .min, b.text)
    }
}
