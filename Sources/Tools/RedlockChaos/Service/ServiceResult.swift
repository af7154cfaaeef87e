import CommandOutput
import Foundation
import RedlockCore
import RedlockHistory

/// A run of `redlock-chaos test` that is over, and what it comes down to.
struct ServiceResult: Sendable {
    enum Promise: String, CaseIterable {
        case check
        case noCrash = "no crash"
        case noHang = "no hang"
        case locksResume = "locks resume"
    }

    let run: RunResult
    private var checkers: [String: Verdict] = [:]
    private let grants: Int
    /// The end of the `Transcript`.
    private let tail: [String]

    /// - Parameter passed: the promises that were kept, unless the log has a violation. Nothing is known of the others.
    init(
        _ plan: RunPlan, _ log: RunLog, startedAt: Instant, passed: Set<Promise>, grants: Int, takeovers: Int, longestTTL: Duration,
        tail: [String]
    ) {
        let hasMadeFault = log.faults.contains { $0.kind != FaultKind.holderPauseName || !$0.clients.isEmpty }
        let caveat = takeovers == 0 ? "; no frozen holder lost its lock to another copy, so fencing may be untested" : ""
        let (word, reason): (RunResult.Word, String) =
            if let first = log.violations.first {
                (.broken, first.evidence.sentence)
            } else if let failure = log.failures.first {
                (.harnessFailure, failure)
            } else if grants == 0 {
                (.unknown, "no copy took a lock on the nodes of REDLOCK_NODES")
            } else if longestTTL > plan.longestStoredTTL {
                (.unknown, "a lock's ttl outlasts the faults; keep to REDLOCK_MAX_TTL, or add --max-ttl \(longestTTL.argument)")
            } else if passed != Set(Promise.allCases) {
                (.unknown, "the run was ended before the check had decided")
            } else if !hasMadeFault, plan.faultText != "none" {
                (.unknown, "no fault was made; raise --duration")
            } else {
                (.valid, "the check passed, no copy crashed, and locks resumed\(caveat)")
            }
        for promise in Promise.allCases {
            let evidence = log.violations.filter { $0.checker == promise.rawValue }.map(\.evidence)
            let otherwise: Verdict = passed.contains(promise) ? .valid : .unknown("the run ended before that was decided")
            checkers[promise.rawValue] = evidence.isEmpty ? otherwise : .invalid(evidence)
        }
        run = RunResult(plan, log, startedAt: startedAt, word: word, reason: reason)
        self.grants = grants
        self.tail = tail
    }

    var summary: String {
        var lines = ["", "the end of \(Transcript.fileName):"] + tail + ["", "\(run.word.rawValue): \(run.reason)"]
        lines += run.violations.dropFirst().map { "  \($0.evidence.sentence)" }
        let frozenHolders = run.faults.count { $0.kind == FaultKind.holderPauseName && !$0.clients.isEmpty }
        lines += ["locks taken: \(grants), faults: \(run.faults.count), holders frozen: \(frozenHolders)", "again: \(run.plan.command)"]
        return lines.joined(separator: "\n")
    }

    func save() throws {
        try Data((json(isPretty: true) + "\n").utf8).write(to: URL(filePath: run.plan.folder).appending(path: "verdict.json"))
    }
}

extension ServiceResult: Encodable {
    private enum Key: CodingKey, CaseIterable {
        case checkers, granted, refused, extended, lost, released, written, turnedAway, completedJobRuns
    }

    /// Has the keys of a `VerdictFile`, with null for the counts that only a client's history could give.
    func encode(to encoder: any Encoder) throws {
        try VerdictFile(run).encode(to: encoder)
        var own = encoder.container(keyedBy: Key.self)
        for key in Key.allCases { try own.encodeNil(forKey: key) }
        try own.encode(grants, forKey: .granted)
        try own.encode(checkers.mapValues(\.word), forKey: .checkers)
    }
}

extension RunResult {
    fileprivate init(_ plan: RunPlan, _ log: RunLog, startedAt: Instant, word: Word, reason: String) {
        self.plan = plan
        self.startedAt = startedAt
        self.word = word
        self.reason = reason
        findings = []
        history = log.history()
        faults = log.faults
        violations = log.violations
        firstViolationAfter = log.violations.first.map { $0.evidence.at - startedAt }
    }
}
