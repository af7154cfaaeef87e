import RedlockCore
import RedlockHistory

/// A run that is over, and what it comes down to.
struct RunResult: Sendable {
    enum Word: String, CaseIterable, Encodable {
        case valid, broken
        case harnessFailure = "harness failure"
        case unknown

        /// What the process ends with: 0 to 3, in this order.
        var exitCode: Int32 { Int32(Self.allCases.firstIndex(of: self) ?? 0) }
    }

    struct Violation: Sendable {
        let checker: String
        let evidence: Evidence
        /// The assumption that was broken then; nil if the promise stood.
        let excuse: Assumption?
    }

    let plan: RunPlan
    let history: History
    let faults: [FaultRecord]
    let startedAt: Instant
    var word: Word
    var reason: String
    let violations: [Violation]
    let findings: [Judgement.Finding]
    /// How long after the start of the run the first violation was seen.
    var firstViolationAfter: Nanoseconds?

    var broken: [Violation] { violations.filter { $0.excuse == nil } }
    var outside: [Violation] { violations.filter { $0.excuse != nil } }

    func seconds(_ instant: Instant) -> Double { Double((instant - startedAt).wholeMilliseconds) / 1_000 }

    /// Real servers do not tell which keys they delete, and real clients do not tell what happens inside them.
    ///
    /// A holder must be told before its validity ends. A process that was frozen, or got no CPU, shortly before that is excused.
    static func checkers(_ plan: RunPlan, without missing: Set<RedlockHistory.Need> = []) -> [Checker] {
        var missing = missing.union([.keys, .steps])
        if !plan.faults.contains(where: \.isRefusal) { missing.insert(.refusals) }
        return Judgement.checkers(without: missing, margin: ClientPlan.safetyMargin(plan.ttl))
    }

    /// What every run has to record. Without one of these, it is not valid.
    private static let recorded: [RedlockHistory.Need] = [.healing, .impairments, .keySearch, .callLimits, .outageReports]

    /// Fencing tokens must protect the storage even if two clients hold the lock. So a lost update is never excused.
    private static let neverExcused = Checker.resource.name

    /// Why nothing is known of a promise whose violations `Starvation` explains.
    static let tooBusy = "the machine was too busy"

    /// The reason for a run's verdict if `Starvation` explains `violation`. It advises to lower `option`.
    static func tooBusy(for violation: Violation, option: String) -> String {
        "\(tooBusy) to check \"\(violation.checker)\"; lower \(option), or stop other work. Stalls explain that \(violation.evidence.sentence)"
    }

    /// Violations of safety up to now, and those that the harness has seen in `clients`, of a run that is not over.
    static func violationsSoFar(_ plan: RunPlan, _ history: History, _ faults: [FaultRecord], clients: [Violation]) -> [Violation] {
        let ofSafety = checkers(plan, without: [.impairments]).filter { !$0.isLiveness }
        let found = violations(Judgement(on: history, checkers: ofSafety).findings, faults, plan.maxTTL) + clients
        let starvation = Starvation(in: history, nodes: plan.nodes, recovery: Impairments.recovery)
        return found.filter { violation in
            // The history does not yet have the stalls of a later wait.
            if let wait = violation.evidence.wait, wait.upperBound > history.end { return false }
            return !starvation.explains(violation.evidence)
        }
    }

    /// - Parameters:
    ///   - clients: crashes and hangs of the client processes.
    ///   - failures: what the harness could not do.
    ///   - gaps: why parts of the history are missing. If any are, the run proves nothing.
    init(
        _ plan: RunPlan, _ history: History, _ faults: [FaultRecord], startedAt: Instant = Instant(nanoseconds: 0),
        clients: [Violation] = [], failures: [String] = [], gaps: [String] = [], isComplete: Bool = true
    ) {
        self.plan = plan
        self.history = history
        self.faults = faults.made
        self.startedAt = startedAt
        let judgement = Judgement(on: history, checkers: Self.checkers(plan), requiring: Self.recorded)
        let starvation = Starvation(in: history, nodes: plan.nodes, recovery: Impairments.recovery)
        let found = Self.violations(judgement.findings, faults, plan.maxTTL) + clients
        let starved = found.first { $0.excuse == nil && starvation.explains($0.evidence) }
        violations = found.filter { !starvation.explains($0.evidence) }
        findings = judgement.findings.map { $0.discounting(starvation) }
        let grants = history.leases.count
        let reservation = findings.contains { $0.verdict.lack != nil } ? " that this run could check" : ""
        let caveats = faults.missedKinds.map { "; \($0)" }.joined()
        (word, reason) =
            if let gap = gaps.first {
                (.harnessFailure, gap)
            } else if let first = violations.first(where: { $0.excuse == nil }) {
                (.broken, "\(first.checker): \(first.evidence.sentence)")
            } else if let failure = failures.first {
                (.harnessFailure, failure)
            } else if let starved {
                (.unknown, Self.tooBusy(for: starved, option: "--clients"))
            } else if grants == 0 {
                (.unknown, "no lock was ever granted")
            } else if !isComplete {
                (.unknown, "the run was ended before everything had healed; up to then no promise was broken")
            } else if !plan.hasFaults, let skipped = plan.skipped.first {
                (.unknown, "no fault was made; skipped \(skipped)")
            } else if let need = judgement.unmetNeed {
                (.unknown, need.lack)
            } else {
                (.valid, "\(grants) grants, and every promise was kept\(reservation)\(caveats)")
            }
    }

    private static func violations(_ findings: [Judgement.Finding], _ faults: [FaultRecord], _ maxTTL: Duration) -> [Violation] {
        findings.flatMap { finding in
            finding.verdict.evidence.map { one in
                let excuse = finding.checker == neverExcused ? nil : excuse(at: one.at, faults, maxTTL)
                return Violation(checker: finding.checker, evidence: one, excuse: excuse)
            }
        }
    }

    /// How long a broken assumption excuses violations after its fault. Keys that it created or deleted are gone after the longest ttl.
    static func excuseTime(maxTTL: Duration) -> Duration { maxTTL + .seconds(2) }

    /// The last broken assumption whose effects last until then.
    private static func excuse(at instant: Instant, _ faults: [FaultRecord], _ maxTTL: Duration) -> Assumption? {
        let excuseTime = Nanoseconds(excuseTime(maxTTL: maxTTL))
        return faults.last { fault in
            fault.breaks != nil && fault.from <= instant && instant <= (fault.until ?? .distantFuture) + excuseTime
        }?.breaks
    }
}

extension Judgement.Finding {
    /// Leaves out the evidence that stalls explain. If that is all of it, the verdict is unknown.
    fileprivate func discounting(_ starvation: Starvation) -> Self {
        guard case .invalid(let evidence) = verdict else { return self }
        let unexplained = evidence.filter { !starvation.explains($0) }
        var finding = self
        finding.verdict = unexplained.isEmpty ? .unknown(RunResult.tooBusy) : .invalid(unexplained)
        return finding
    }
}
