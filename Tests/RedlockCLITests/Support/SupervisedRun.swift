import Foundation
import RedisServers
import TestSupport
import Testing

/// A `redlock run` as a supervisor starts it: without a terminal, in a session of its own, in an empty folder.
///
/// The folder has `./redlock`. Programs report to the test by writing files there.
struct SupervisedRun {
    let folder: URL
    let process: GuardedProcess

    /// Lets bash execute `line`, which must end with an `exec`, runs `body`, and then kills all processes of the session.
    static func with(_ program: Program, line: String, files: [String: String], _ body: (SupervisedRun) async throws -> Void) async throws {
        try await withTemporaryFolder { folder in
            for (name, text) in files { try text.write(to: folder.appending(path: name), atomically: false, encoding: .utf8) }
            try FileManager.default.createSymbolicLink(atPath: folder.appending(path: "redlock").path, withDestinationPath: Program.path)
            let process = try GuardedProcess(
                "/bin/bash", ["-c", #"cd "$0" || exit; \#(line)"#, folder.path], variables: program.environment,
                log: folder.appending(path: "output").path)
            defer { try? ProcessTable.killSession(process.pid) }
            try await body(SupervisedRun(folder: folder, process: process))
        }
    }

    /// The lines of a file in the folder; none if there is no such file. `output` has the output and the errors.
    subscript(file: String) -> [String] {
        let bytes = FileManager.default.contents(atPath: folder.appending(path: file).path) ?? Data()
        return String(decoding: bytes, as: UTF8.self).split(separator: "\n").map(String.init)
    }

    func signal(_ number: Int32, toGroup: Bool = false) {
        if process.isRunning { kill(toGroup ? -process.pid : process.pid, number) }
    }

    /// Waits until a file has `count` lines, or the run has ended.
    func wait(for count: Int = 1, in file: String) async throws {
        try await eventually("line \(count) of \(file)", within: .seconds(60)) { self[file].count >= count || !process.isRunning }
    }

    /// Waits until a program has written its process ID to a file.
    func pid(in file: String) async throws -> pid_t {
        try await eventually("a line in \(file)", within: .seconds(60)) { !self[file].isEmpty }
        return try #require(pid_t(self[file][0]))
    }

    /// Waits until the guard has started.
    func commandGuard() async throws -> pid_t {
        var found: pid_t?
        try await eventually("a guard") {
            found = try ProcessTable.child(of: process.pid, mentioning: "lock-guard")
            return found != nil
        }
        return try #require(found)
    }
}
