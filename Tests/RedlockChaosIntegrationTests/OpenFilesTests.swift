import RedisServers
import TestSupport
import Testing

/// The harness and the benchmark under a low limit of open files.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct OpenFilesTests {
    private func run(_ commandLine: String, after limits: String) async throws -> CapturedProcess.Result {
        var words = commandLine.split(separator: " ").map(String.init)
        words[0] = ChaosProgram.path(of: words[0])
        return try await CapturedProcess("/bin/sh", ["-c", limits + #" && exec "$0" "$@""#] + words).result
    }

    @Test func `a soft limit is raised up to the hard one`() async throws {
        let result = try await run("redlock-chaos run --clients 2 --nemesis none --duration 1s", after: "ulimit -n 1024 && ulimit -Sn 32")
        #expect(result.status == 0, "\(result.output)\(result.errors)")
    }

    @Test(arguments: [
        "redlock-chaos run", "redlock-chaos failover --kind address", "redlock-chaos test --check true -- true",
        "redlock-chaos baseline", "redlock-bench --quick",
    ])
    func `a hard limit that is too low is refused`(commandLine: String) async throws {
        let result = try await run(commandLine, after: "ulimit -n 256")
        #expect(result.status != 0)
        #expect(result.errors.contains("the hard limit is 256; raise it, as root with: ulimit -n 1024"), "\(result.errors)")
    }
}
