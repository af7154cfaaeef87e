import Foundation
import RedisServers
import TestSupport
import Testing

/// No server, directory or watchdog is left behind when a real process ends without calling `stop()`.
@Suite(.takesTurns, .timeLimit(.minutes(2)))
struct OrphanTests {
    /// Prints the process ID and directory of each server, for the parent test to check with `expectGone`.
    private static func announce(_ servers: [RedisServer]) {
        for server in servers {
            print("server \(server.pid ?? 0) \(server.directoryPath)")
        }
        fflush(nil)
    }

    private static func expectGone(_ output: [UInt8]?, count: Int) async throws {
        let lines = String(decoding: output ?? [], as: UTF8.self).split(separator: "\n").filter { $0.hasPrefix("server ") }
        #expect(lines.count == count)
        for line in lines {
            let words = line.split(separator: " ")
            let pid = try #require(Int32(words[1]))
            let directory = String(words[2])
            // An orphan stays a zombie if process 1 does not reap it, as in many containers.
            try await eventually("the end of the server") { try ProcessTable.alive(among: [pid]).isEmpty }
            try await eventually("no directory") { !FileManager.default.fileExists(atPath: directory) }
            try await eventually("the end of the guard") { try !ProcessTable.mentions(directory) }
        }
    }

    @Test("a process killed by SIGKILL leaves nothing, not even a paused or a restarted server")
    func killed() async throws {
        let result = await #expect(processExitsWith: .signal(SIGKILL), observing: [\.standardOutputContent]) {
            let fleet = try await RedisFleet.start(3, .init(appendonly: true))
            fleet[0].pause()
            await fleet[1].kill()
            try await fleet[1].restart()
            OrphanTests.announce(fleet.servers)
            kill(getpid(), SIGKILL)
        }
        try await Self.expectGone(result?.standardOutputContent, count: 3)
    }

    @Test("a process that traps leaves nothing")
    func trapped() async throws {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardOutputContent]) {
            let server = try await RedisServer.start()
            OrphanTests.announce([server])
            fatalError("on purpose")
        }
        try await Self.expectGone(result?.standardOutputContent, count: 1)
    }

    @Test("a process that exits without a stop leaves nothing, not even the directory of a server that is down")
    func exited() async throws {
        let result = await #expect(processExitsWith: .success, observing: [\.standardOutputContent]) {
            let fleet = try await RedisFleet.start(2)
            OrphanTests.announce(fleet.servers)
            await fleet[0].kill()
            exit(EXIT_SUCCESS)
        }
        try await Self.expectGone(result?.standardOutputContent, count: 2)
    }

    @Test("a process killed while its servers start leaves nothing")
    func killedWhileStarting() async throws {
        for _ in 0..<8 {
            let result = await #expect(processExitsWith: .signal(SIGKILL), observing: [\.standardOutputContent]) {
                let base = NSTemporaryDirectory() + "redlock-starting-\(getpid())"
                try FileManager.default.createDirectory(atPath: base, withIntermediateDirectories: true)
                setenv("TMPDIR", base, 1)
                print("base \(base)")
                fflush(nil)
                let start = Task { try await RedisFleet.start(3) }
                usleep(.random(in: 2_000...40_000))
                withExtendedLifetime(start) { _ = kill(getpid(), SIGKILL) }
            }
            let output = String(decoding: result?.standardOutputContent ?? [], as: UTF8.self)
            let line = try #require(output.split(separator: "\n").first { $0.hasPrefix("base ") })
            let base = String(line.dropFirst("base ".count))
            try await eventually("an empty folder") { try FileManager.default.contentsOfDirectory(atPath: base).isEmpty }
            try await eventually("the end of the guard") { try !ProcessTable.mentions(base) }
            try FileManager.default.removeItem(atPath: base)
        }
    }

    @Test("a server that is never stopped ends when its last reference is released")
    func forgotten() async throws {
        let (pid, directory) = try await Self.forget()
        try await eventually("the end of the server") { !ProcessTable.contains(pid) }
        try await eventually("no directory") { !FileManager.default.fileExists(atPath: directory) }
        try await eventually("the end of the guard") { try !ProcessTable.mentions(directory) }
    }

    private static func forget() async throws -> (Int32, String) {
        let server = try await RedisServer.start()
        return (try #require(server.pid), server.directoryPath)
    }
}
