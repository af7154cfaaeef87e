import Foundation
import TestSupport
import Testing

@testable import RedisServers

/// Child processes: their output, their exit status, what they inherit, and the watchdog that ends them.
@Suite(.takesTurns, .timeLimit(.minutes(2)))
struct ProgramTests {
    @Test("a missing program is an error that says what to do")
    func missing() {
        let error = #expect(throws: RedisServerError.self) { try Program("redis-no-such-server") }
        #expect(error?.description == "redis-no-such-server was not found: run ./cluster.sh setup")
    }

    @Test("a program's output and errors are returned, also if they are large")
    func output() async throws {
        let shell = try Program("sh")
        #expect(try await shell.run(["-c", "echo ' one'; echo two >&2"]) == "one\ntwo")
        #expect(try await shell.run(["-c", "cat"]).isEmpty)
        let lines = try await shell.run(["-c", "i=0; while [ $i -lt 20000 ]; do echo 0123456789; i=$((i + 1)); done"])
        #expect(lines.utf8.count == 219_999)
    }

    @Test("a program that fails, dies or takes too long is an error with its output")
    func failures() async throws {
        let shell = try Program("sh")
        for (script, reason) in [("echo why; exit 3", "failed with code 3"), ("echo why; kill -9 $$", "failed with code -1")] {
            let error = await #expect(throws: RedisServerError.self) { try await shell.run(["-c", script]) }
            #expect(error?.description.hasSuffix("\(reason):\nwhy") == true)
        }
        // It is killed, or this would take ten minutes.
        let error = await #expect(throws: RedisServerError.self) { try await shell.run(["-c", "echo why; sleep 600"], seconds: 1.5) }
        #expect(error?.description.hasSuffix("took more than 1.5 s:\nwhy") == true)
    }

    @Test("a child inherits no file descriptor, not even one without close-on-exec")
    func inheritance() async throws {
        let path = NSTemporaryDirectory() + "redlock-open-\(UInt64.random(in: 0 ... .max))"
        let leaky = open(path, O_CREAT | O_RDWR, 0o600)
        unlink(path)
        defer { close(leaky) }
        #expect(leaky > 2)
        #expect(try await Program("sh").run(["-c", "if (: <&\(leaky)) 2>/dev/null; then echo open; fi"]).isEmpty)
    }

    @Test("a captured process has separate output and errors, and reports its status as a shell does")
    func captured() async throws {
        let failed = try await CapturedProcess("/bin/sh", ["-c", "echo one; echo two >&2; exit 3"]).result
        #expect(failed.status == 3 && failed.output == "one\n" && failed.errors == "two\n")
        let killed = try await CapturedProcess("/bin/sh", ["-c", "kill -TERM $$"]).result
        #expect(killed.status == 128 + SIGTERM)
    }

    @Test("a captured process reads its input, and is not blocked by writing more than a pipe holds")
    func capturedPipes() async throws {
        let input = Pipe()
        let script = "head -c 200000 /dev/zero >&2; cat"
        let process = try CapturedProcess("/bin/sh", ["-c", script], input: .pipe(input))
        try input.fileHandleForWriting.write(contentsOf: Data("text".utf8))
        try input.fileHandleForWriting.close()
        let result = await process.result
        #expect(result.output == "text" && result.errors.utf8.count == 200_000)
    }

    @Test("cancelling the wait for a captured process kills it")
    func capturedCancellation() async throws {
        let process = try CapturedProcess("/bin/sh", ["-c", "exec sleep 600"])
        let waiting = Task { await process.result }
        waiting.cancel()
        #expect(await waiting.value.status == 128 + SIGKILL)
    }

    @Test("no child is started after the watchdog has been killed")
    func lostGuard() async throws {
        await #expect(processExitsWith: .success) {
            let server = try await RedisServer.start()
            let folder = URL(fileURLWithPath: server.directoryPath).deletingLastPathComponent()
            let pid = try #require(Int32(try await Program("pgrep").run(["-f", "\(folder.path)$"])))
            kill(pid, SIGKILL)
            while (try? await Program("true").run([])) != nil {}
            await #expect(throws: RedisServerError.self) { try await server.restart() }
            await server.stop()
            try FileManager.default.removeItem(at: folder)
        }
    }
}
