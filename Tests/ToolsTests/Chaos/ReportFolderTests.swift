import ArgumentParser
import Foundation
import TestSupport
import Testing

@testable import RedlockChaos

/// What a run removes from a folder that was used before.
@Suite(.takesTurns) final class ReportFolderTests {
    private let folder = ReportFolder(FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-test-\(UUID())").path)

    init() throws { try folder.prepare() }

    deinit { try? FileManager.default.removeItem(atPath: folder.path) }

    private func add(_ name: String, _ text: String = "") throws { try Data(text.utf8).write(to: URL(filePath: "\(folder.path)/\(name)")) }

    private func filesAfterPreparing() throws -> Set<String> {
        try folder.prepare()
        return Set(try FileManager.default.subpathsOfDirectory(atPath: folder.path).filter { !$0.hasPrefix(".") })
    }

    @Test func `the folders of a suite's runs go, unless a user has put a file into them`() throws {
        for name in ["01-mix", "02-line"] {
            let run = folder.claimFolder(name)
            try run.prepare()
            try run.write(Data(), to: "verdict.json")
        }
        for name in ["02-line/notes.txt", "report.html"] { try add(name) }
        #expect(try filesAfterPreparing() == ["02-line", "02-line/notes.txt", "report.html"])
    }

    @Test(arguments: [
        ("run", "report.html"), ("run", "history.jsonl"), ("run", "node-5.log"), ("test", "verdict.json"), ("test", "timeline.log"),
        ("test", "storage.rdb"),
    ])
    func `a run does not begin if it would replace a user's file`(command: String, name: String) async throws {
        try add(name, "mine")
        let service = try TestCommand.parse(["--report", folder.path, "--check", "true", "--", "true"]).plans().run
        let plan = command == "test" ? service : RunPlan(folder: folder.path)
        let result = await RunResult.conclude(plan, screen: RunScreen(isQuiet: true)) { RunResult(plan, .valid, reason: "it has begun") }
        #expect(result.word == .harnessFailure && result.reason.contains("a file \(name) that"), "\(result.reason)")
        #expect(try String(contentsOfFile: "\(folder.path)/\(name)", encoding: .utf8) == "mine")
    }

    @Test func `a report that a user has written over is the user's`() async throws {
        let plan = RunPlan(folder: folder.path)
        _ = await RunResult.conclude(plan, screen: RunScreen(isQuiet: true)) {
            let clients = folder.claimFolder("clients")
            try clients.prepare()
            for name in ["client-1.log", "client-2.log"] { try Data().write(to: URL(filePath: clients.claim(name))) }
            return RunResult(plan, .valid, reason: "")
        }
        for name in ["verdict.json", "clients/client-1.log"] { try add(name, "mine") }
        #expect(try filesAfterPreparing() == ["verdict.json", "clients", "clients/client-1.log"])
    }

    @Test func `a file or a link that appears during the run is not replaced`() throws {
        try add("report.html", "mine")
        try FileManager.default.createSymbolicLink(atPath: "\(folder.path)/node-1.log", withDestinationPath: "report.html")
        for name in ["report.html", "node-1.log"] { #expect(throws: (any Error).self) { try folder.write(Data(), to: name) } }
        #expect(try filesAfterPreparing() == ["report.html", "node-1.log"])
        #expect(try String(contentsOfFile: "\(folder.path)/report.html", encoding: .utf8) == "mine")
    }

    @Test func `a verdict without a list makes no file the harness's own`() throws {
        try add("verdict.json", RunResult(RunPlan(folder: folder.path), .valid, reason: "").verdictJSON)
        try add("report.html")
        try FileManager.default.removeItem(atPath: "\(folder.path)/.redlock-chaos-files")
        #expect(try filesAfterPreparing() == ["verdict.json", "report.html"])
    }
}
