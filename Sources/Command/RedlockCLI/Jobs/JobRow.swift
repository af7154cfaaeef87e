import CommandOutput
import Foundation
import Redlock
import RedlockCore

/// One job in the output of `jobs`, `inspect` and `doctor`. Pure. The property names are JSON keys, and what the nodes do
/// not tell is nil.
struct JobRow: Encodable, Sendable {
    enum State: String, Encodable, Sendable {
        case waiting, due, running, overdue, wrongClock = "wrong_clock", retired, unknown, cooldown, missing

        init(_ status: JobStatus) {
            switch status {
            case .waiting: self = .waiting
            case .due: self = .due
            case .running: self = .running
            case .overdue: self = .overdue
            case .fromTheFuture: self = .wrongClock
            case .retired: self = .retired
            case .unknown: self = .unknown
            }
        }
    }

    /// How the latest run has ended.
    enum Outcome: String, Encodable, Sendable { case completed, failed, running, abandoned, noRun = "none", unknown }

    let job: String
    var state: State
    var outcome = Outcome.unknown
    var attempt, missedPeriods, exitStatus: Int?
    var holderName: String?
    var periodStart, ranAt, endedAt, lastSuccessAt, dueAt, blockedUntil: Date?
    /// What needs an operator's attention, and what to do, with commands in backticks. Both are nil if all is well.
    var problem, remedy: String?
    /// Why nobody can tell whether the job has a problem; nil if that is known.
    var doubt: String?
    /// The table's text for when the job runs next.
    private var next = "-"
    private let template: CommandTemplate

    enum CodingKeys: CodingKey {
        case job, state, outcome, attempt, missedPeriods, holderName, periodStart, ranAt, endedAt, lastSuccessAt, dueAt, blockedUntil
        case exitStatus, problem, remedy, doubt
    }

    init(_ snapshot: JobSnapshot, template: CommandTemplate) {
        self.template = template
        job = snapshot.name
        state = .missing
        if let record = snapshot.record, let status = snapshot.status, !snapshot.hasUnrecordedRun {
            describe(record, status, in: snapshot)
        } else if let cooldown = snapshot.lock.verdict.cooldown ?? snapshot.strayCooldown?.cooldown {
            describe(cooldown)
        } else {
            problem = "has neither a record nor a cooldown" + (snapshot.lock.verdict.hasHolder ? ", but its lock is held" : "")
            remedy = snapshot.outage ?? "check the name and --prefix; a job shows from its first run with `every` or --once-per"
        }
        if snapshot.record?.hasLastRevision == true {
            problem = "has a record that is damaged, so it cannot be changed or exported"
            remedy = JobFile.damagedRecordRemedy
        }
        if let stray = snapshot.strayCooldown, problem == nil { describe(stray, lock: snapshot.lock.verdict) }
        if case .held(let value, _, let left?) = snapshot.lock.verdict, Cooldown(value: value) != nil {
            blockedUntil = Date(nodeTimeMs: snapshot.timeMs + left.milliseconds)
            if snapshot.lock.verdict.hasOverlongCooldown {
                problem = "is blocked for \(left.text) by a cooldown that was stored while the nodes' clocks were ahead"
                remedy = "correct the clocks, and run \(command("release", "--force"))"
            }
        }
    }

    // MARK: A run that has left only a cooldown

    private mutating func describe(_ cooldown: Cooldown) {
        state = .cooldown
        ranAt = cooldown.ranAt
        holderName = cooldown.holder
    }

    // MARK: A cooldown without a quorum

    private mutating func describe(_ stray: StrayCooldown, lock: LockVerdict) {
        if stray.isReleased {
            problem = "has a released cooldown left on \(stray.nodes), which can block it while another node is down"
            remedy = "run \(command("release", "--force")) again when all nodes respond, unless the job has started by then"
        } else if lock.name == .unknown {
            doubt = "has its cooldown on \(stray.nodes), and may run again unless the nodes that were not read have it too"
        } else {
            problem = "has its cooldown on only \(stray.nodes), so it may run again"
            remedy = "run \(template.command("jobs --export NEW_FILE")), and then \(template.command("jobs --import NEW_FILE"))"
        }
    }

    // MARK: A job with a record

    private mutating func describe(_ record: JobRecord, _ status: JobStatus, in snapshot: JobSnapshot) {
        state = State(status)
        if status == .waiting, record.cron != nil, snapshot.lock.verdict.cooldown != nil { state = .cooldown }
        exitStatus = record.cron?.exitStatus
        outcome = Self.outcome(of: record, in: snapshot)
        attempt = record.attempt > 0 ? record.attempt : nil
        missedPeriods = record.missedPeriods > 0 ? record.missedPeriods : nil
        holderName = record.holder
        periodStart = Date(nodeTimeMs: record.period?.startMs ?? record.periodStartMs)
        ranAt = record.beganAtMs.map(Date.init(nodeTimeMs:))
        endedAt = record.endedAtMs.map(Date.init(nodeTimeMs:))
        lastSuccessAt = record.lastSuccessMs.map(Date.init(nodeTimeMs:))
        guard status != .retired else { return }
        next = "unknown"
        if outcome == .running {
            next = "-"
        } else if let dueAtMs = record.dueAtMs {
            dueAt = Date(nodeTimeMs: dueAtMs)
            let distance = Duration.milliseconds(abs(dueAtMs - snapshot.timeMs)).countdown
            next = dueAtMs > snapshot.timeMs ? "in \(distance)" : "\(distance) ago"
        }
        (problem, remedy) = trouble(with: record, status, in: snapshot) ?? (nil, nil)
        if status == .unknown, record.cron != nil, record.attempt > 0 {
            doubt = "may be overdue, or a weekly or monthly job; it counts as daily after runs on seven days in a row"
        }
    }

    private static func outcome(of record: JobRecord, in snapshot: JobSnapshot) -> Outcome {
        switch record.lastOutcome {
        case nil: .noRun
        case .completed: .completed
        case .failed: .failed
        case .started where snapshot.lock.verdict.name == .unknown: .unknown
        case .started: snapshot.isHeldByRecordedRun ? .running : .abandoned
        }
    }

    private func trouble(with record: JobRecord, _ status: JobStatus, in snapshot: JobSnapshot) -> (problem: String?, remedy: String?)? {
        if status == .fromTheFuture {
            return (
                "has a record from the future, \(Self.text(periodStart)), so the nodes' clocks were ahead or are behind",
                "correct the clocks, and run \(command("jobs", "--repair"))"
            )
        }
        if status == .overdue { return overdueTrouble(in: snapshot) }
        let log = "read the log of \(holderName.map(Escaping.name) ?? "its processes")"
        if record.cron != nil, outcome == .failed {
            let firstStep = snapshot.lock.verdict.cooldown == nil ? "" : "\(command("release", "--force")) and then "
            // The record does not tell the status of `redlock run` from the same one of its command.
            if exitStatus == Int(ExitStatus.lost) {
                return (
                    "has failed with exit status \(ExitStatus.lost): its lock was lost, unless the command itself exits with that",
                    "read cron's mail, and check for half-done work; to repeat it, run \(firstStep)its cron line"
                )
            }
            return ("has failed\(exitStatus.map { " with exit status \($0)" } ?? "")", "to repeat it, run \(firstStep)its cron line")
        }
        if record.isGivenUp {
            return ("has no completed run in this period, and gets no more attempts", "\(log), and run \(command("jobs", "--run-now"))")
        }
        if outcome == .failed { return ("has failed, and will be tried again", log) }
        if outcome == .abandoned { return ("has a run without a result, because its process died or lost the lock or the nodes", log) }
        return nil
    }

    private func overdueTrouble(in snapshot: JobSnapshot) -> (problem: String?, remedy: String?) {
        let lock = snapshot.lock.verdict
        if outcome == .running {
            return (
                "is overdue: its run has lasted longer than its period",
                "if the run hangs, terminate \(holderName.map(Escaping.name) ?? "its process")"
            )
        }
        if lock.cooldown != nil {
            return (
                "is overdue: a cooldown blocks its lock",
                "remove the cron line or `atLeast` with this name, and run \(command("release", "--force"))"
            )
        }
        if lock.hasHolder {
            let holders = snapshot.lock.holders.map { Escaping.holderInFull($0.value) }.joined(separator: ", ")
            return ("is overdue: another client holds its lock", "if that client hangs, terminate it: \(holders)")
        }
        if lock.isForeign { return ("is overdue: another program's key has the name of its lock", "rename the job, or set a key prefix") }
        if let outage = snapshot.outage { return ("is overdue: too few nodes grant locks", outage) }
        let check =
            snapshot.record?.cron == nil
            ? "start a process that calls `every`, or read the log of one; after its `startWithin`, run \(command("jobs", "--run-now"))"
            : "check its cron line, and cron's mail"
        let mayBeRare = snapshot.record?.cron != nil && snapshot.record?.dueAtMs == nil
        let rarity = mayBeRare ? "; a job that runs less often than monthly is overdue until its next run shows that" : ""
        let retire = command("jobs", "--retire")
        return ("is overdue, although nothing blocks its lock", "\(check)\(rarity); if the job is no longer wanted, run \(retire)")
    }

    private func command(_ verb: String, _ option: String) -> String { template.command(verb, job, option) }

    // MARK: Text

    static let columns: [Table.Column] = ["JOB", "STATE", "LAST RUN", "OUTCOME", "NEXT DUE", "WHERE"]

    var cells: [String] { [Escaping.argument(job), state.rawValue, lastRun, outcome.rawValue, next, holderName.map(Escaping.name) ?? "-"] }

    /// When the latest run began. Some records tell only its period.
    private var lastRun: String {
        if outcome == .noRun || state == .missing { return "-" }
        return ranAt == nil ? "\(Self.text(periodStart)) or later" : Self.text(ranAt)
    }

    /// The problem and its remedy, or else the doubt, to follow the job's name.
    var advice: String? { problem.map { "\($0); \(remedy ?? "")" } ?? doubt }

    /// The row as a sentence, for `inspect`.
    var sentence: String {
        let place = holderName.map { " on \(Escaping.name($0))" } ?? ""
        let facts = "a job: \(state.rawValue); last run \(lastRun)\(place), outcome \(outcome.rawValue); next due \(next)"
        return facts + (advice.map { ". It \($0)" } ?? "")
    }

    private static func text(_ date: Date?) -> String {
        date.map { TimeText.utc(millisecondsSince1970: Int64($0.timeIntervalSince1970) * 1000) } ?? "unknown"
    }
}
