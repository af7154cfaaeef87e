import Foundation
import TestSupport
import Testing

@testable import RedlockChaos

/// Tests `ClientProcesses` with a shell script instead of the real client.
@Suite(.takesTurns, .timeLimit(.minutes(1)))
struct ClientProcessesTests {
    private let folder = FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-test-\(UUID())")

    private func makeProcesses(running script: String) throws -> ClientProcesses {
        try FileManager.default.createDirectory(at: folder.appending(path: "clients"), withIntermediateDirectories: true)
        let program = folder.appending(path: "client").path
        try Data("#!/bin/sh\n\(script)\n".utf8).write(to: URL(filePath: program))
        try FileManager.default.setAttributes([.posixPermissions: 0o700], ofItemAtPath: program)
        let plan = ClientPlan(
            process: 1, firstLease: 0, seed: 1, nodes: [], vault: "", resources: 1, ttl: .seconds(1), maxTTL: .seconds(1),
            quarantine: true, settings: ClientSettings(seed: 1), history: "")
        return ClientProcesses([plan], program: program, folder: folder.path, log: RunLog())
    }

    private func clean() { try? FileManager.default.removeItem(at: folder) }

    @Test("A client that runs is not started again, and one that was killed is")
    func startedTwice() async throws {
        defer { clean() }
        let processes = try makeProcesses(running: "read -r phase")
        try await processes.start(0)
        try await processes.start(0)
        #expect(processes.histories.count == 1)
        await processes.kill(0)
        try await processes.start(0)
        #expect(processes.histories.count == 2)
        let killed = await processes.finish()
        #expect(killed.isEmpty && processes.crashes.isEmpty)
    }

    @Test("A client that crashed before it was killed has crashed, and is not replaced")
    func killedTooLate() async throws {
        defer { clean() }
        let processes = try makeProcesses(running: "exit 3")
        try await processes.start(0)
        while processes.crashes.isEmpty { try await Task.sleep(for: .milliseconds(10)) }
        await processes.kill(0)
        try await processes.start(0)
        #expect(processes.crashes.map(\.sentence) == ["client 1 exited unexpectedly with exit code 3"] && processes.histories.count == 1)
        _ = await processes.finish()
    }

    @Test("A client that fails when it is told to end has crashed")
    func failsAtTheEnd() async throws {
        defer { clean() }
        let processes = try makeProcesses(running: "read -r phase; exit 3")
        try await processes.start(0)
        let killed = await processes.finish()
        #expect(killed.isEmpty)
        #expect(processes.crashes.map(\.sentence) == ["client 1 exited unexpectedly with exit code 3"])
    }
}
