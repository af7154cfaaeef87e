import Foundation
import RedisServers
import TestSupport
import Testing

@testable import RedlockChaos

/// However a command ends, its exit status, its output and its verdict.json agree, and it leaves no process.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct EndingTests {
    private struct Verdict: Decodable, Equatable {
        let verdict, reason: String
        let exitCode: Int32
    }

    private static let verdicts = ["valid", "broken", "harness failure", "unknown"]
    /// The harness writes files of such names, but it has not written these, and this run does not need their names.
    private static func usersFiles(for ending: Ending) -> [String] {
        ["node-7.log", ending.arguments[0] == "test" ? "report.html" : "server-1.log", "clients/client-list.txt"]
    }

    private let program: ChaosProgram
    private let report: URL

    init() throws {
        program = try ChaosProgram()
        report = program.folder.appending(path: "report")
    }

    @Test(.long, arguments: Ending.all)
    func `a run leaves one verdict, which is its own`(ending: Ending) async throws {
        try await prepareFolder(for: ending)
        let process = try start(ending)
        let children = try await cause(ending, in: process)
        try #require(await process.waitUntilGone(seconds: 120))
        let output = try program.text()
        #expect(process.exitCode == ending.status, "\(output)")
        #expect(try await eventually { try ProcessTable.alive(among: children).isEmpty })
        if ending.hasFolder { try checkVerdict(of: ending, output: output) } else { #expect(output.contains(ending.words), "\(output)") }
        guard ending.folder == .reused else { return }
        let files = try FileManager.default.subpathsOfDirectory(atPath: report.path).filter { !$0.hasPrefix(".") }
        #expect(Set(files) == Set(Self.usersFiles(for: ending) + ["clients", "verdict.json"]))
    }

    @Test(.long) func `the manual's script for load does not hide a crash`() async throws {
        let page = try Repository.text("Sources/Redlock/Redlock.docc/ChaosHarness.md")
        let load = try #require(page.components(separatedBy: "```sh\n").first { $0.hasPrefix("#!/bin/sh") }).components(separatedBy: "```")
        let scripts = [
            "load": load[0], "curl": "#!/bin/sh\ntouch request",
            "shop": "#!/bin/sh\nulimit -c 0; until [ -e request ]; do sleep 0.1; done; kill -ABRT $$",
        ]
        for (name, text) in scripts {
            try Data(text.utf8).write(to: program.folder.appending(path: name))
            chmod(program.folder.appending(path: name).path, 0o700)
        }
        let arguments = Ending.test("cd '\(program.folder.path)' && PATH=$PWD:$PATH exec ./load")
        let (status, output) = try await ChaosProgram.run(arguments)
        #expect(status == 1 && output.contains("copy 1 exited unexpectedly with signal \(SIGABRT)"), "\(output)")
    }

    @Test(.long) func `a crash is in the saved verdict before the run ends`() async throws {
        // The harness gets stuck when it writes this node's log, which is after the crash and before the final verdict.
        let crash = #"mkfifo "$CHAOS_FOLDER/../node-1.log"; exit 9"#
        let process = try start(Ending(name: "", arguments: Ending.test(crash), status: 1, words: ""))
        let isSaved = await eventually(within: .seconds(60)) {
            let verdict = try? JSONDecoder().decode(Verdict.self, from: Data(contentsOf: report.appending(path: "verdict.json")))
            return verdict?.verdict == "broken" && verdict?.reason.contains("exit code 9; the run has not ended yet") == true
        }
        kill(process.pid, SIGKILL)
        #expect(await process.waitUntilGone(seconds: 60) && isSaved)
    }

    @Test(.long) func `a service that was not built leaves no earlier verdict`() async throws {
        let earlier = try await ChaosProgram.run(withReport(Ending.test("exit 9")))
        try #require(earlier.status == 1, "\(earlier.output)")
        #expect(try await ChaosProgram.run(withReport(["test", "--check", "true", "--", "./not-built"])).status == 64)
        #expect(try FileManager.default.contentsOfDirectory(atPath: report.path) == [])
    }

    @Test(.long) func `a database that still listens while it shuts down is blamed for a crash`() async throws {
        try await withRedisServer { server in
            // The script delays the shutdown, as PostgreSQL's last checkpoint does.
            let shutdown = #"EVAL "for i = 1, 1e7 do end" 0\r\nSHUTDOWN NOSAVE\r\n"#
            let crash = "exec bash -c 'printf \"$0\" >/dev/tcp/127.0.0.1/\(server.port); exit 9' '\(shutdown)'"
            let arguments = ["test", "--storage", "postgres://127.0.0.1:\(server.port)"] + Ending.test(crash).dropFirst()
            let (status, output) = try await ChaosProgram.run(withReport(arguments))
            #expect(status == 2 && output.contains("stopped responding"), "\(output)")
        }
    }

    #if os(Linux)
    @Test(.long) func `a full backlog is an outage only after the copies have stopped`() async throws {
        try await withRedisServer(.init(extra: ["tcp-backlog 1"])) { server in
            let storage = try await ServiceStorage(StorageURL(server.url), copies: 1)
            server.pause()
            // The backlog takes two connections, so the third times out.
            for _ in 0..<3 { #expect(await !storage.mayExplainFailure()) }
            #expect(await !storage.hasAlwaysAnswered(whileCopiesRun: false))
            server.resume()
            await storage.stop()
        }
    }
    #endif

    private func withReport(_ arguments: [String]) -> [String] { [arguments[0], "--report", report.path] + arguments.dropFirst() }

    private func start(_ ending: Ending) throws -> GuardedProcess {
        let arguments = ending.hasFolder ? withReport(ending.arguments) : ending.arguments
        return try GuardedProcess(
            "/bin/sh", ["-c", ending.launch, "sh", ChaosProgram.path(of: "redlock-chaos")] + arguments,
            variables: ["TMPDIR": program.temporary.path], log: program.folder.appending(path: "output").path)
    }

    private func prepareFolder(for ending: Ending) async throws {
        let files = FileManager.default
        switch ending.folder {
        case .new: break
        case .unwritable: try files.createDirectory(at: report.appending(path: "verdict.json"), withIntermediateDirectories: true)
        case .reused:
            let earlier = try await ChaosProgram.run(withReport(Ending.test("exit 9")))
            try #require(earlier.status == 1 && files.fileExists(atPath: report.appending(path: "storage.rdb").path), "\(earlier.output)")
            try files.createDirectory(at: report.appending(path: "clients"), withIntermediateDirectories: true)
            for name in Self.usersFiles(for: ending) { try Data().write(to: report.appending(path: name)) }
        }
    }

    /// Causes the event at its stage, and returns the processes that were running then.
    private func cause(_ ending: Ending, in process: GuardedProcess) async throws -> [Int32] {
        let pid = process.pid
        if case .none = ending.event { return [] }
        let isAtStage = try await eventually(within: .seconds(90), every: .milliseconds(20)) {
            try ending.stage.isEmpty ? handlesSIGTERM(pid) : program.text().contains(ending.stage)
        }
        try #require(isAtStage)
        // A run that must outlive its signal is short, so nothing may delay that signal.
        let children = ending.status == 0 ? [] : Array(try ProcessTable.descendants(of: pid).keys)
        switch ending.event {
        case .none: break
        case .signal(let number): kill(pid, number)
        case .twoSignals: for number in [SIGSTOP, SIGTERM, SIGHUP, SIGCONT] { kill(pid, number) }
        case .timeout: kill(pid, SIGALRM)
        case .deadStorage:
            let newest = try CapturedProcess.run("/usr/bin/env", ["pgrep", "-n", "-P", "\(pid)", "(redis|valkey)-server"]).output
            kill(try #require(Int32(newest.trimmingCharacters(in: .newlines))), SIGKILL)
        case .impatience:
            mkfifo(report.appending(path: "node-1.log").path, 0o600)
            _ = await eventually(within: .seconds(60), every: .milliseconds(300)) { !process.isRunning || kill(pid, SIGINT) != 0 }
        }
        return children
    }

    private func handlesSIGTERM(_ pid: Int32) throws -> Bool {
        let status = String(decoding: try FileHandle(forReadingAtPath: "/proc/\(pid)/status")?.readToEnd() ?? Data(), as: UTF8.self)
        let caught = status.firstMatch(of: /SigCgt:\s*(\w+)/).flatMap { UInt64($0.1, radix: 16) } ?? 0
        return caught & (1 << UInt64(SIGTERM - 1)) != 0
    }

    private func checkVerdict(of ending: Ending, output: String) throws {
        let isKilled = ending.status > 128
        let word = isKilled ? "unknown" : Self.verdicts[Int(ending.status)]
        guard ending.folder != .unwritable else {
            let line = try #require(output.split(separator: "\n").first { $0.hasPrefix("\(word): ") }, "\(output)")
            #expect(line.contains(ending.words) && line.contains("Is a directory"))
            return
        }
        let file = try JSONDecoder().decode(Verdict.self, from: Data(contentsOf: report.appending(path: "verdict.json")))
        #expect(file.verdict == word && (ending.words.isEmpty || file.reason.contains(ending.words)), "\(file)")
        if isKilled { return }
        #expect(file.exitCode == ending.status)
        if ending.arguments.contains("--json") {
            #expect(try JSONDecoder().decode(Verdict.self, from: Data(output.drop { $0 != "{" }.utf8)) == file)
        } else if !ending.launch.hasSuffix(">&-") {
            #expect(output.contains("\(word): \(file.reason)\n"), "\(output)")
        }
    }
}
