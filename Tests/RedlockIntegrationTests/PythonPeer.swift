import Foundation
import RedisServers
import TestSupport
import Testing

/// A Python process that acquires and releases locks with one of Python's lock libraries.
final class PythonPeer {
    /// A lock library. The raw value is the name of its Python module.
    enum Library: String { case redlock, pottery, redis }

    private let process: GuardedProcess
    private let log = FileManager.default.temporaryDirectory.appending(path: "redlock-python-\(UUID().uuidString)")
    private var requestCount = 0

    private static let script = """
        import sys, redis
        library, clients = sys.argv[1], [redis.Redis(port=int(port)) for port in sys.argv[2:]]
        releases = {}

        def take(name):
            if library == "redlock":
                from redlock import Redlock
                manager = Redlock(clients, retry_count=1)
                lock = manager.lock(name, 60000)
                return lock and (lambda: manager.unlock(lock))
            if library == "pottery":
                from pottery import Redlock
                lock = Redlock(key=name, masters=set(clients), auto_release_time=60)
            else:
                lock = clients[0].lock(name, timeout=60)
            return lock.acquire(blocking=False) and lock.release

        for line in sys.stdin:
            verb, name = line.split()
            if verb == "take":
                release = take(name)
                if release: releases[name] = release
                print("answer:", "taken" if release else "refused", flush=True)
            else:
                releases[name]()
                print("answer: released", flush=True)
        """

    init(_ library: Library, servers: [RedisServer]) async throws {
        let ports = servers.map { "\($0.port)" }
        process = try GuardedProcess("/usr/bin/env", ["python3", "-c", Self.script, library.rawValue] + ports, log: log.path)
    }

    deinit { try? FileManager.default.removeItem(at: log) }

    func take(_ name: String) async throws -> String { try await request("take \(name)") }
    func release(_ name: String) async throws -> String { try await request("release \(name)") }

    /// Sends one line to the Python process, and waits for the reply to appear in its log.
    private func request(_ line: String) async throws -> String {
        process.tell(line)
        requestCount += 1
        var answer = ""
        try await eventually("Python answers to \(line)") {
            let text = try String(contentsOf: log, encoding: .utf8)
            let lines = text.split(separator: "\n").filter { $0.hasPrefix("answer: ") }
            if !process.isRunning { Issue.record("Python has ended: \(text)") }
            guard lines.count == requestCount, text.hasSuffix("\n") else { return !process.isRunning }
            answer = String(lines[requestCount - 1].dropFirst("answer: ".count))
            return true
        }
        return answer
    }
}

extension Trait where Self == ConditionTrait {
    /// Skips a test on machines whose `python3` does not have the library.
    static func needs(_ library: PythonPeer.Library) -> Self {
        let package = library == .redlock ? "redlock-py" : library.rawValue
        return .enabled("python3 has no \(package); .ci/other-libraries installs it and runs this test") {
            (try? await Program("python3").run(["-c", "import redis, \(library.rawValue)"])) != nil
        }
    }
}
