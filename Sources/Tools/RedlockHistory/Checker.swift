package import RedlockCore

/// A property that every history must have.
package struct Checker: Sendable {
    /// The checker's unique name in reports.
    package let name: String
    /// Whether a violation is one of progress instead of safety.
    package let isLiveness: Bool
    /// What the history must tell beside what clients asked for, were told and did.
    package let needs: Set<Need>
    fileprivate let look: @Sendable (inout Search) -> Void

    init(_ name: String, isLiveness: Bool = false, needs: Set<Need> = [], look: @escaping @Sendable (inout Search) -> Void) {
        self.name = name
        self.isLiveness = isLiveness
        self.needs = needs
        self.look = look
    }
}

/// Events that only some histories record. A checker that needs them would find nothing wrong in the others.
package enum Need: Sendable {
    /// Each key that a node stores or deletes.
    case keys
    /// Events inside a client: queue entries, leases that extend themselves, starts of bodies, and which calls are made
    /// at once.
    case steps
    /// Each fault that may have kept one process from the nodes. A run on real servers tells these only at its end.
    case impairments
}

/// A history as the checkers read it, and the evidence that one checker has found.
struct Search {
    let history: History
    let operations: [Operation]
    /// The leases in the order of their grants. `byID` has them by their numbers.
    let leases: [HeldLease]
    let byID: [Int: HeldLease]
    /// Nil in a history without `Operation.What.configured`.
    let truth: GroundTruth?
    let jobs: [Job]
    var evidence: [Evidence] = []
    /// Why the history does not say enough to tell.
    var unknown: String?

    init(_ history: History) {
        self.history = history
        operations = history.operations
        leases = history.leases
        byID = Dictionary(leases.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        truth = GroundTruth(operations)
        jobs = Job.all(in: operations)
    }

    mutating func found(_ sentence: String, at instant: Instant, _ leases: Int...) {
        evidence.append(Evidence(sentence, at: instant, leases: leases))
    }

    mutating func found(_ sentence: String, in operation: Operation) {
        evidence.append(Evidence(sentence, at: operation.at, leases: operation.lease == 0 ? [] : [operation.lease]))
    }

    fileprivate var verdict: Verdict { unknown.map { .unknown($0) } ?? (evidence.isEmpty ? .valid : .invalid(evidence)) }

    /// The assumptions that the run did not keep. Two holders are possible then, and say nothing about the code.
    fileprivate var broken: [Assumption] {
        operations.reduce(into: []) { broken, operation in
            var found: Assumption?
            switch operation.what {
            case .outside(let assumption): found = assumption
            case .acted where byID[operation.lease].map { operation.at >= $0.reliedOnUntil } == true: found = .pauseBetweenCheckAndUse
            default: break
            }
            if let found, !broken.contains(found) { broken.append(found) }
        }
    }
}

/// All properties of a history, the assumptions first.
package struct Judgement: Hashable, Sendable {
    package struct Finding: Hashable, Sendable {
        package let checker: String
        package let isLiveness: Bool
        package let verdict: Verdict
    }

    /// The summary of all verdicts on a history.
    package enum Conclusion: String, Hashable, Sendable {
        case clean, unsafe, notLive, unknown
        /// The run broke an assumption, so findings are neither a pass nor a failure.
        case outsideTheModel
    }

    package let broken: [Assumption]
    package let findings: [Finding]

    /// To add a checker, also add two histories to `Fixtures/histories`: one that it must reject, and a similar one that it must accept.
    /// `redlock-chaos replay SEED --history FILE` writes such files.
    ///
    /// - Parameters:
    ///   - missing: what the history does not tell. Checkers that need it are left out.
    ///   - margin: how long a process needs after a freeze to tell its holders.
    package static func checkers(without missing: Set<Need> = [], margin: Nanoseconds = .zero) -> [Checker] {
        let all: [Checker] = [
            .mutualExclusion, .continuity, .fencing, .foreignRelease, .lossTold(margin: margin), .orphans, .resource, .entry, .removal,
            .flushTold, .steadiness, .ties, .shutdown, .queueOrder, .liveness, .contention, .reachability, .punctuality, .readiness,
            .jobExclusion(margin: margin), .jobRepetition, .missedPeriods, .jobLiveness, .jobReports, .recovery, .falseTies,
        ]
        return all.filter { $0.needs.isDisjoint(with: missing) }
    }

    package init(on history: History, checkers: [Checker] = Judgement.checkers()) {
        let search = Search(history)
        broken = search.broken
        findings = checkers.map { checker in
            var own = search
            checker.look(&own)
            return Finding(checker: checker.name, isLiveness: checker.isLiveness, verdict: own.verdict)
        }
    }

    package var conclusion: Conclusion {
        if !broken.isEmpty { return .outsideTheModel }
        if let violated { return violated.isLiveness ? .notLive : .unsafe }
        return findings.contains { $0.verdict != .valid } ? .unknown : .clean
    }

    /// The first property that was violated, safety before progress.
    package var violated: Finding? {
        findings.first { !$0.verdict.evidence.isEmpty && !$0.isLiveness } ?? findings.first { !$0.verdict.evidence.isEmpty }
    }

    /// All evidence, in the order of the checkers.
    package var evidence: [Evidence] { findings.flatMap(\.verdict.evidence) }
}
