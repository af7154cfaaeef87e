import Foundation
import RedisServers
import Redlock
import TestSupport
import Testing

/// What is going on while a test follows a procedure: a holder, a waiter, and a finished and a retired job, each of
/// `every` and of cron.
///
/// Afterwards, locks must be granted again, and there must have been no second holder, falling fence or repeated job.
final class Scene {
    /// The name has characters that a careless script would lose.
    static let finishedJob = "nightly \"eu\" *"
    static let retiredJob = "retired"
    static let jobs = [SceneService.job, SceneService.retiredJob, finishedJob, retiredJob]
    /// The file in the manual's commands.
    static let jobFile = "jobs.json"
    /// The hour in UTC at which the jobs are due each day. It has just passed, so that no test sees their next period.
    static let jobHour = (Int(Date().timeIntervalSince1970) / 3600 - 1) % 24

    /// The settings of all commands, and of the services that start from now on.
    var settings: SceneSettings
    let ledger = SceneLedger()
    private var services: [SceneService] = []
    private let application = SceneApplication()
    private var applicationTask: Task<Void, any Error>?

    /// The operator's working directory.
    private let folder: URL

    private init(_ settings: SceneSettings, in folder: URL) {
        self.settings = settings
        self.folder = folder
    }

    /// Sets the scene, runs `procedure`, and judges it.
    ///
    /// - Parameter data: what must survive the procedure, and one more restart.
    static func play(
        _ settings: SceneSettings, keeping data: OtherData? = nil, expecting violations: Set<SceneLedger.Violation> = [],
        sourceLocation: SourceLocation = #_sourceLocation, _ procedure: (Scene) async throws -> Void
    ) async throws {
        try await data?.store()
        try await withTemporaryFolder { folder in
            let scene = Scene(settings, in: folder)
            defer { scene.applicationTask?.cancel() }
            try await ending(with: { await scene.stopServices() }) {
                try await scene.begin()
                try await procedure(scene)
                try await scene.end()
            }
            #expect(scene.ledger.violations == violations, sourceLocation: sourceLocation)
        }
        try await data?.expectAfterRestart(sourceLocation: sourceLocation)
    }

    /// Adds an application, which must be able to write after the procedure, and must not have lost a confirmed write.
    func startApplication(port: @escaping @Sendable () async throws -> Int) async throws {
        applicationTask = Task { [application] in try await application.run(port: port) }
        try await application.waitForWrite()
    }

    func waitForApplication() async throws {
        guard applicationTask != nil else { return }
        try await application.waitForWrite()
        if application.hasLostWrites { ledger.recordLostWrite() }
    }

    // MARK: What an operator does

    func startServices() throws {
        while services.count < 2 { services.append(try SceneService(settings, ledger: ledger)) }
    }

    func stopOldestService() async { await services.removeFirst().stop() }

    func stopServices() async {
        while !services.isEmpty { await stopOldestService() }
    }

    /// Stops the services like a crash, after which the holder's work may go on until its lease ends.
    func killServices() async {
        ledger.orphan(SceneService.keptLock)
        await stopServices()
    }

    /// Restarts one service after the other with these nodes, and lets old and new ones work side by side.
    func rollOut(nodes: [String]) async throws {
        settings.nodes = nodes
        for _ in services.indices {
            await stopOldestService()
            try startServices()
            try await waitForLocks()
        }
    }

    /// Repeats a line in the shell until it succeeds.
    func run(_ line: String) async throws {
        try await patiently("`\(line)` succeeds") { try await settings.terminal.shell(line).status == 0 }
    }

    func exportJobs(to file: String = Scene.jobFile) async throws { try await run(copyCommand("--export", file)) }

    /// Makes one export, and returns whether it has succeeded.
    func tryToExportJobs(to file: String) async throws -> Bool {
        try await settings.terminal.shell(copyCommand("--export", file)).status == 0
    }

    /// Repeats the import until it is complete on all nodes.
    ///
    /// - Parameter nodes: the new list of nodes, if the clients do not have it yet.
    func importJobs(from file: String = Scene.jobFile, nodes: [String]? = nil) async throws {
        var settings = settings
        settings.nodes = nodes ?? settings.nodes
        try await patiently("every node has the jobs") {
            let output = try await settings.terminal.shell(copyCommand("--import", file)).output
            return output.contains(/complete\son\s(?:the\snode|(\d)\sof\s\1)/)
        }
    }

    private func copyCommand(_ option: String, _ file: String) throws -> String {
        let lines = try MarkdownArticle("Runbook.md").blocks("sh", below: "Preserve scheduled jobs").joined().split(separator: "\n")
        let found = lines.first { $0.contains(option) }
        let line = try #require(found).replacing(Self.jobFile, with: file)
        return "cd '\(folder.path)' && \(line)"
    }

    /// Repeats the manual's `redlock status` until it shows that every node votes.
    func waitForVotes(_ status: String) async throws {
        try await patiently("every node votes") {
            let states: [String]? = try await settings.terminal.shell(status + " --json")["nodes.state"]
            return Set(states ?? []) == ["votes"]
        }
    }

    /// Waits until the busy lock has been granted twice more, and the kept one has a holder.
    func waitForLocks() async throws {
        let grants = ledger.leases(of: SceneService.busyLock).count
        try await patiently("locks are granted") {
            let isKept = ledger.leases(of: SceneService.keptLock).last?.isValid == true
            return isKept && ledger.leases(of: SceneService.busyLock).count >= grants + 2
        }
    }

    // MARK: Before and after

    private func begin() async throws {
        try startServices()
        try await waitForLocks()
        try await waitForCompletedJob()
        try await run("redlock jobs \(SceneService.retiredJob) --retire")
        try await patiently("the retired job has no run") { try await shown("outcome", of: SceneService.retiredJob) != "running" }
        try await patiently("a job of cron has finished") {
            try await runCronLine(of: Self.finishedJob)
            return try await shown("state", of: Self.finishedJob) == "cooldown"
        }
        try await patiently("a job of cron is retired, and has no cooldown") {
            try await runCronLine(of: Self.retiredJob)
            try await run("redlock release \(Self.retiredJob) --force --yes")
            return try await settings.terminal("jobs", Self.retiredJob, "--retire").status == 0
        }
        ledger.closeJobs()
    }

    /// Gives every lock and every job the chance to go wrong.
    private func end() async throws {
        try await waitForApplication()
        try await waitForLocks()
        try await tempt()
    }

    /// Starts new services and the cron lines, so that each job that the nodes have forgotten runs.
    func tempt() async throws {
        // A new service remembers no run, so only the nodes keep it from repeating the job.
        await stopServices()
        try startServices()
        try await waitForLocks()
        try await waitForCompletedJob()
        try await runCronLine(of: Self.finishedJob)
        try await runCronLine(of: Self.retiredJob)
    }

    private func waitForCompletedJob() async throws {
        try await patiently("the service's job has completed") { try await shown("outcome", of: SceneService.job) == "completed" }
    }

    private func shown(_ key: String, of job: String) async throws -> String? {
        try await settings.terminal("jobs", job, "--json")["jobs.0.\(key)"]
    }

    private func runCronLine(of job: String) async throws {
        let line = ["run", job, "--try", "--once-per=24h", "--at=\(Self.jobHour):00", "--on-held=0", "--", "echo", "ran"]
        try await patiently("\(job) runs or is skipped") {
            let result = try await settings.terminal.start(line).end
            if !result.output.isEmpty { ledger.recordRun(of: job) }
            return result.status == 0
        }
    }
}

/// The form of `eventually` for a condition that starts a process, or that may have to outlast several pauses.
func patiently(_ what: String, file: StaticString = #fileID, line: UInt = #line, _ condition: () async throws -> Bool) async throws {
    try await eventually(what, within: .seconds(180), every: .milliseconds(300), file: file, line: line, condition)
}
