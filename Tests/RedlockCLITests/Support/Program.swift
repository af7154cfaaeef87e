import Foundation
import RedisServers
import Synchronization
import TestSupport

/// Runs the built `redlock` command in a child process, as a user would.
struct Program {
    /// The exit status of a finished run, and what it wrote to standard output and standard error.
    struct Result: Sendable {
        let status: Int32
        let output: String
        let errors: String

        /// The standard output on one line, with single spaces.
        var text: String { output.split(whereSeparator: \.isWhitespace).joined(separator: " ") }

        /// The value at `path` in the JSON object that `--json` printed.
        subscript<Value>(path: String) -> Value? { (try? JSONOutput(output))?[path] }
    }

    /// A process that has been started and may still be running.
    final class Running: Sendable {
        private let process: CapturedProcess
        /// Whether the test has turned the quarantine off only to save time, so that the result leaves out the warning about that.
        private let isTrusting: Bool

        fileprivate init(_ process: CapturedProcess, isTrusting: Bool) {
            self.process = process
            self.isTrusting = isTrusting
        }

        var pid: pid_t { process.pid }

        func signal(_ number: Int32) { process.signal(number) }

        /// Waits for the process to end. Kills it if the test is cancelled, as at its time limit.
        var end: Result {
            get async {
                let result = await process.result
                let warning = /redlock: warning: .*the quarantine is off; turn the quarantine on.*\n/
                let errors = isTrusting ? result.errors.replacing(warning, with: "") : result.errors
                return Result(status: result.status, output: result.output, errors: errors)
            }
        }
    }

    static let path = builtProgram("redlock", unless: "REDLOCK_BINARY")
    /// A value of `PATH` with which scripts find the machine's programs, `redis-cli` among them.
    static let systemPath = RedisServers.Program.searchPath

    var nodes: [String] = []
    var variables: [String: String] = [:]

    /// Runs `redlock` with these arguments, and waits for it to end.
    func callAsFunction(_ arguments: String...) async throws -> Result {
        try await start(arguments).end
    }

    /// Runs a shell script with the environment that `redlock` would get.
    func shell(_ script: String) async throws -> Result {
        try await start(["-c", script], "/bin/sh").end
    }

    var environment: [String: String] {
        // The developer's own REDLOCK_ variables must not affect the tests.
        var environment = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("REDLOCK_") }
        environment["PATH"] = Self.systemPath
        environment["REDLOCK_NODES"] = nodes.isEmpty ? nil : nodes.joined(separator: ",")
        return environment.merging(variables) { $1 }
    }

    func start(_ arguments: [String], _ program: String = Self.path) throws -> Running {
        let process = try CapturedProcess(program, arguments, environment: environment)
        return Running(process, isTrusting: variables["REDLOCK_QUARANTINE"] == "false")
    }
}

extension Program {
    private static let helpCache = Mutex<[String: Result]>([:])

    /// The help text of a command of this package, such as `redlock run`. Cached, because several tests read it.
    static func help(of command: String) async throws -> Result {
        if let known = helpCache.withLock({ $0[command] }) { return known }
        let words = command.split(separator: " ").map(String.init)
        let isScript = words[0] == "cluster.sh"
        let folder = isScript ? Repository.root : URL(filePath: path).deletingLastPathComponent()
        let arguments = isScript ? ["help"] : words.dropFirst() + ["--help"]
        let help = try await Program().start(arguments, folder.appending(path: words[0]).path).end
        helpCache.withLock { $0[command] = help }
        return help
    }

    /// Turns the restart quarantine off, so that the votes of servers that have just started count.
    init(trusting nodes: [String]) { self.init(nodes: nodes, variables: ["REDLOCK_QUARANTINE": "false"]) }

    /// Like ``init(trusting:)``, with a timeout that a busy machine does not reach.
    init(patientWith nodes: [String]) { self.init(nodes: nodes, variables: ["REDLOCK_QUARANTINE": "false", "REDLOCK_TIMEOUT": "60s"]) }
}

/// Runs `body` with new servers and their URLs, after `redlock admit` has ended their quarantine.
func withVotingFleet(
    _ count: Int = 3, _ options: RedisServer.Options = .init(), login: String = "", _ body: (RedisFleet, [String]) async throws -> Void
) async throws {
    try await withRedisFleet(count, options) { fleet in
        let nodes = fleet.urls.map { $0.replacing("://", with: "://\(login)") }
        _ = try await Program(nodes: nodes)("admit", "--yes")
        try await body(fleet, nodes)
    }
}
