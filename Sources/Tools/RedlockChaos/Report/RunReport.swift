import CommandOutput
import Foundation
import RedisServers
import RedlockCore
import RedlockHistory
import RedlockNode

/// The result of `test`, `run`, `failover` or one run of `suite`. The exit status and all reports come from this one value.
protocol RunReport: Sendable {
    /// The result of a run that has nothing to show but its verdict.
    init(_ plan: RunPlan, _ word: RunResult.Word, reason: String)

    var run: RunResult { get set }
    var summary: String { get }
    /// The output of `--json`, and the contents of verdict.json.
    var verdictJSON: String { get }
    /// The other files that are written at the end.
    var attachments: [(name: String, text: String)] { get }
}

extension RunReport {
    /// Runs `work`, and leaves exactly one verdict in the plan's folder, however that ends.
    static func conclude(_ plan: RunPlan, screen: RunScreen, _ work: () async throws -> Self) async -> Self {
        let folder = ReportFolder(plan.folder)
        do { try folder.prepare(needing: plan.mayWrite) } catch { return failure(of: plan, error, screen: screen) }
        saveProvisionalVerdict(of: plan, .unknown, reason: "the run has not ended yet, or was killed before it had a verdict")
        var report: Self
        do {
            report = try await work()
        } catch  where Interruption.hasCome {
            report = Self(plan, .unknown, reason: "the run was ended while it started")
        } catch {
            report = failure(of: plan, error, screen: screen)
        }
        folder.seal()
        if report.run.word != .valid, let remark = Interruption.remark { report.run.reason += " (\(remark))" }
        guard let error = report.save(in: folder) else { return report }
        let problem = "the report cannot be written to \(Quoting.oneLine(plan.folder)): \(ReportFolder.cause(of: error))"
        screen.fail(problem)
        report.run.noteUnsaved(problem)
        // The files that could be written must not contradict the new verdict.
        _ = report.save(in: folder)
        return report
    }

    /// Writes the verdict that stays if the process gets no chance to write its final one.
    static func saveProvisionalVerdict(of plan: RunPlan, _ word: RunResult.Word, reason: String) {
        _ = Self(plan, word, reason: reason).save(in: ReportFolder(plan.folder))
    }

    private static func failure(of plan: RunPlan, _ error: any Error, screen: RunScreen) -> Self {
        screen.fail("\(error)")
        return Self(plan, .harnessFailure, reason: "\(error)")
    }

    /// Writes as many files as it can, and returns the first error. The verdict comes last, so that the others are there with it.
    private func save(in folder: ReportFolder) -> (any Error)? {
        var failure: (any Error)?
        for (name, text) in attachments + [(name: ReportFolder.verdictName, text: verdictJSON + "\n")] {
            do { try folder.write(Data(text.utf8), to: name) } catch { failure = failure ?? error }
        }
        return failure
    }
}

extension RunPlan {
    /// Throws if the run would find a user's file under a name that it needs.
    func refuseUsersFiles() throws(ToolFailure) {
        try ReportFolder(folder).refuseUsersFiles(where: mayWrite)
        try ReportFolder("\(folder)/\(ClientProcesses.folderName)").refuseUsersFiles(where: ClientProcesses.mayWrite)
        guard faults.contains(where: { $0.needs.contains(.clocks) }) else { return }
        try ReportFolder("\(folder)/\(NodeClocks.folderName)").refuseUsersFiles(where: NodeClocks.fileNames(nodes: nodes).contains)
    }

    /// Whether the run may write a file of this name directly into its folder.
    fileprivate func mayWrite(_ name: String) -> Bool {
        let reports = service == nil ? ["history.jsonl", "report.html"] : [Transcript.fileName, ServiceStage.dataFileName]
        if name == ReportFolder.verdictName || reports.contains(name) { return true }
        if failover != nil || service?.failover != nil { return name.wholeMatch(of: /server-\d+\.log/) != nil }
        return (0..<nodes).contains { name == "node-\($0 + 1).log" }
    }
}

extension RunResult: RunReport {
    init(_ plan: RunPlan, _ word: Word, reason: String) {
        self.init(plan, RunLog(), violations: [], startedAt: BootClock.now(), word: word, reason: reason)
    }

    /// A result whose verdict does not come from the checkers of a history.
    init(_ plan: RunPlan, _ log: RunLog, violations: [Violation], startedAt: Instant, word: Word, reason: String) {
        self.plan = plan
        self.startedAt = startedAt
        self.word = word
        self.reason = reason
        findings = []
        history = log.history()
        faults = log.faults.made
        self.violations = violations
        firstViolationAfter = violations.first.map { $0.evidence.at - startedAt }
    }

    var run: RunResult {
        get { self }
        set { self = newValue }
    }

    var verdictJSON: String { VerdictFile(self).json(isPretty: true) }

    var attachments: [(name: String, text: String)] {
        history.operations.isEmpty ? [] : [("history.jsonl", history.jsonLines), ("report.html", html)]
    }

    /// A lost report is a failure of the harness, which never hides a violation or an earlier failure.
    mutating func noteUnsaved(_ problem: String) {
        if word == .broken || word == .harnessFailure { return reason += "; \(problem)" }
        reason = "\(problem); the run was \(word.rawValue): \(reason)"
        word = .harnessFailure
    }
}
