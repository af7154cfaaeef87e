import CommandOutput
import Foundation
import Redlock
import RedlockCore

/// One job in the output of `jobs`, `inspect` and `doctor`. Pure. The property names are JSON keys, and what the nodes do
/// not tell is nil.
struct JobRow: Encodable, Sendable {
    let job: String
    var state: String
    /// How the latest run has ended: completed, failed, running, abandoned, none, or unknown.
    var outcome = "unknown"
    var attempt, missedPeriods: Int?
    var holderName: String?
    var periodStart, ranAt, endedAt, lastSuccessAt, dueAt, blockedUntil: Date?
    /// What needs an operator's attention, and what to do, with commands in backticks. Both are nil if all is well.
    var problem, remedy: String?
    /// The table's text for when the job runs next.
    private var next = "-"

    enum CodingKeys: CodingKey {
        case job, state, outcome, attempt, missedPeriods, holderName, periodStart, ranAt, endedAt, lastSuccessAt, dueAt, blockedUntil
        case problem, remedy
    }

    init(_ snapshot: JobSnapshot) {
        job = snapshot.name
        state = "missing"
        if let record = snapshot.record {
            describe(record, in: snapshot)
        } else if let cooldown = snapshot.lock.cooldown {
            describe(cooldown, in: snapshot)
        } else {
            problem = "has neither a record nor a cooldown" + (snapshot.lock.hasHolder ? ", but its lock is held" : "")
            remedy = "check the name and --prefix, and that a process calls `every`; a job of cron shows only during its cooldown"
        }
        if case .held(let value, _, let left?) = snapshot.lock, Cooldown(value: value) != nil {
            blockedUntil = Date(nodeTimeMs: snapshot.timeMs + left.milliseconds)
            if snapshot.lock.hasOverlongCooldown {
                problem = "is blocked for \(left.text) by a cooldown that was stored while the nodes' clocks were ahead"
                remedy = "correct the clocks, and run \(command("release", "--force"))"
            }
        }
    }

    // MARK: A job that cron starts

    private mutating func describe(_ cooldown: Cooldown, in snapshot: JobSnapshot) {
        state = "cooldown"
        ranAt = cooldown.ranAt
        holderName = cooldown.holder
    }

    // MARK: A job of `every`

    private mutating func describe(_ record: JobRecord, in snapshot: JobSnapshot) {
        let status = JobStatus(of: record, at: snapshot.timeMs, isLockHeld: snapshot.lock.hasHolder)
        state = status == .fromTheFuture ? "wrong_clock" : status.rawValue
        outcome = Self.outcome(of: record, lock: snapshot.lock)
        attempt = record.attempt > 0 ? record.attempt : nil
        missedPeriods = record.missedPeriods > 0 ? record.missedPeriods : nil
        holderName = record.holder
        periodStart = Date(nodeTimeMs: record.period?.startMs ?? record.periodStartMs)
        ranAt = record.beganAtMs.map(Date.init(nodeTimeMs:))
        endedAt = record.endedAtMs.map(Date.init(nodeTimeMs:))
        lastSuccessAt = record.lastSuccessMs.map(Date.init(nodeTimeMs:))
        guard status != .retired else { return }
        next = "unknown"
        if outcome == "running" {
            next = "-"
        } else if let dueAtMs = record.dueAtMs {
            dueAt = Date(nodeTimeMs: dueAtMs)
            let distance = Duration.milliseconds(abs(dueAtMs - snapshot.timeMs)).countdown
            next = dueAtMs > snapshot.timeMs ? "in \(distance)" : "\(distance) ago"
        }
        (problem, remedy) = trouble(with: record, status, lock: snapshot.lock) ?? (nil, nil)
    }

    private static func outcome(of record: JobRecord, lock: LockVerdict) -> String {
        guard let outcome = record.lastOutcome else { return "none" }
        guard outcome == .started else { return outcome.rawValue }
        if case .unknown = lock { return "unknown" }
        return lock.hasHolder ? "running" : "abandoned"
    }

    private func trouble(with record: JobRecord, _ status: JobStatus, lock: LockVerdict) -> (problem: String?, remedy: String?)? {
        if status == .fromTheFuture {
            return (
                "has a record from the future, \(Self.text(periodStart)), so the nodes' clocks were ahead or are behind",
                "correct the clocks, and run \(command("jobs", "--repair"))"
            )
        }
        if status == .overdue { return overdueTrouble(lock: lock) }
        let log = "read the log of \(holderName.map(Escaping.name) ?? "its processes")"
        if record.isGivenUp {
            return ("has no completed run in this period, and gets no more attempts", "\(log), and run \(command("jobs", "--run-now"))")
        }
        if outcome == "failed" { return ("has failed, and will be tried again", log) }
        if outcome == "abandoned" { return ("has a run without a result, because its process died or lost the lock or the nodes", log) }
        return nil
    }

    private func overdueTrouble(lock: LockVerdict) -> (problem: String?, remedy: String?) {
        let inspect = command("inspect")
        if outcome == "running" {
            return ("is overdue: its run has outlasted its period", "if the run hangs, end its process; \(inspect) names it")
        }
        if lock.cooldown != nil {
            return (
                "is overdue: a cooldown blocks its lock",
                "remove the cron line or `atLeast` with this name, and run \(command("release", "--force"))"
            )
        }
        if lock.hasHolder { return ("is overdue: another client holds its lock", "\(inspect) names the holder") }
        if lock.isForeign { return ("is overdue: another program's key has the name of its lock", "rename the job, or delete that key") }
        return (
            "is overdue, although nothing blocks its lock",
            "start a process that calls `every`, or read the log of one; after its `startWithin`, run \(command("jobs", "--run-now")); "
                + "if the job is no longer wanted, run \(command("jobs", "--retire"))"
        )
    }

    /// A command about this job, for copying. A name that a shell or the parser would interpret is left to the operator.
    private func command(_ verb: String, _ option: String? = nil) -> String {
        let name = job.wholeMatch(of: /[A-Za-z0-9_][A-Za-z0-9_.:@#=+\/-]*/) == nil ? "NAME" : job
        let words = ["redlock", verb, name, option].compactMap(\.self)
        return "`\(words.joined(separator: " "))`"
    }

    // MARK: Text

    static let columns: [Table.Column] = ["JOB", "STATE", "LAST RUN", "OUTCOME", "NEXT DUE", "WHERE"]

    var cells: [String] { [Escaping.name(job), state, lastRun, outcome, next, holderName.map(Escaping.name) ?? "-"] }

    /// When the latest run began. Some records tell only its period.
    private var lastRun: String {
        if outcome == "none" || state == "missing" { return "-" }
        return ranAt == nil ? "\(Self.text(periodStart)) or later" : Self.text(ranAt)
    }

    /// The problem and its remedy, to follow the job's name.
    var advice: String? { problem.map { "\($0); \(remedy ?? "")" } }

    /// The row as a sentence, for `inspect`.
    var sentence: String {
        let facts = "a job: \(state); last run \(lastRun), outcome \(outcome); next due \(next)"
        return facts + (advice.map { ". It \($0)" } ?? "")
    }

    private static func text(_ date: Date?) -> String {
        date.map { TimeText.utc(millisecondsSince1970: Int64($0.timeIntervalSince1970) * 1000) } ?? "unknown"
    }
}
