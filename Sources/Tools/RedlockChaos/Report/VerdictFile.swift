import RedlockCore
import RedlockHistory

/// The contents of verdict.json: a chaos run's verdict and counts. The other reports take their figures from this type.
struct VerdictFile: Encodable {
    struct Fault: Encodable {
        let nemesis, detail: String
        let from: Double
        let until: Double?
        let breaks: String?
        /// For a failover: the longest time without a grant, in seconds.
        let pause: Double?
        /// See `FaultRecord`.
        let succession: String?
        let lockKept: Bool?
    }
    struct Violation: Encodable {
        let checker, sentence: String
        let at: Double
        let leases: [Int]
        /// The violated assumption that excuses this violation, or nil if a guarantee was broken.
        let outside: String?
    }

    let verdict: RunResult.Word
    let reason, command: String
    let seed: UInt64
    let exitCode: Int32
    private(set) var granted = 0
    /// The number of failed acquisitions for each reason.
    private(set) var refused: [String: Int] = [:]
    private(set) var extended = 0, lost = 0, released = 0, written = 0, turnedAway = 0
    private(set) var completedJobRuns = 0
    let checkers: [String: String]
    let violations: [Violation]
    let faults: [Fault]
    let firstViolationSeenAfter: Double?
    let failover: FailoverReport?

    init(_ run: RunResult) {
        verdict = run.word
        reason = run.reason
        exitCode = run.word.exitCode
        command = run.plan.command
        seed = run.plan.seed
        checkers = Dictionary(run.findings.map { ($0.checker, $0.verdict.word) }, uniquingKeysWith: { first, _ in first })
        violations = run.violations.prefix(1_000).map {
            Violation(
                checker: $0.checker, sentence: $0.evidence.sentence, at: run.seconds($0.evidence.at), leases: $0.evidence.leases,
                outside: $0.excuse?.rawValue)
        }
        faults = run.faults.map {
            Fault(
                nemesis: $0.kind, detail: $0.detail, from: run.seconds($0.from), until: $0.until.map(run.seconds),
                breaks: $0.breaks?.rawValue, pause: $0.pause?.fractionalSeconds, succession: $0.succession, lockKept: $0.isLockKept)
        }
        failover = FailoverReport(run)
        firstViolationSeenAfter = run.firstViolationAfter.map { Double($0.wholeMilliseconds) / 1_000 }
        for operation in run.history.operations {
            switch operation.what {
            case .granted: granted += 1
            case .refused(let reason): refused[reason, default: 0] += 1
            case .extended: extended += 1
            case .lost: lost += 1
            case .released: released += 1
            case .wrote: written += 1
            case .turnedAway: turnedAway += 1
            case .job(_, .completed): completedJobRuns += 1
            default: break
            }
        }
    }
}
