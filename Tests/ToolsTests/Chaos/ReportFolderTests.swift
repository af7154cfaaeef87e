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

    @Test func `without a list, the verdict tells which files belong to it`() throws {
        try FileManager.default.removeItem(atPath: "\(folder.path)/.redlock-chaos-files")
        let plan = try TestCommand.parse(["--check", "true", "--", "true"]).plans().run
        try add("verdict.json", ServiceResult(plan, .broken, reason: "it crashed").verdictJSON)
        for name in ["storage.rdb", "timeline.log", "report.html"] { try add(name) }
        #expect(try filesAfterPreparing() == ["report.html"])
    }
}
