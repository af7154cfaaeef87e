import Foundation
import RedisServers
import TestSupport
import Testing

/// An interactive bash with job control, on a terminal of its own, in an empty folder.
///
/// The folder has `./redlock`. Programs report to the test by writing files there.
struct InteractiveShell {
    let folder: URL
    private let keyboard: FileHandle
    /// Guarded, so that the terminal hangs up if the tests are killed.
    private let terminal: GuardedProcess

    /// Shell code with which a command writes the process ID of its `redlock`, the parent of its guard, to the file `run`.
    static let noteRun = "echo $(ps -o ppid= -p $PPID) >run"

    /// Runs `body` with a shell that has `program`'s environment, and then kills all processes of its session.
    static func with<Value>(_ program: Program, files: [String: String], _ body: (InteractiveShell) async throws -> Value) async throws
        -> Value
    {
        try await withTemporaryFolder { folder in
            for (name, text) in files { try text.write(to: folder.appending(path: name), atomically: false, encoding: .utf8) }
            let shell = try InteractiveShell(program, in: folder)
            defer { shell.hangUp() }
            try shell.type("ulimit -c 0; echo $$ >shell\n")
            let session = try await shell.pid(in: "shell")
            defer { try? ProcessTable.killSession(session) }
            return try await body(shell)
        }
    }

    private init(_ program: Program, in folder: URL) throws {
        self.folder = folder
        try FileManager.default.createSymbolicLink(atPath: folder.appending(path: "redlock").path, withDestinationPath: Program.path)
        let keys = folder.appending(path: "keys").path
        mkfifo(keys, 0o600)
        keyboard = FileHandle(fileDescriptor: open(keys, O_RDWR | O_CLOEXEC), closeOnDealloc: true)
        let variables = program.environment.merging(["SHELL": "/bin/sh", "HISTFILE": "/dev/null", "TERM": "dumb"]) { $1 }
        let line = #"cd "$0" && exec script -qfec 'exec bash --norc -i' /dev/null <keys"#
        terminal = try GuardedProcess(
            "/bin/sh", ["-c", line, folder.path], variables: variables, log: folder.appending(path: "screen").path)
    }

    func type(_ keys: String) throws { try keyboard.write(contentsOf: Array(keys.utf8)) }

    /// Closes the terminal, as a dropped connection does.
    func hangUp() { if terminal.isRunning { kill(terminal.pid, SIGKILL) } }

    /// The text of a file in the folder; empty if there is none. `screen` has the terminal's output.
    subscript(file: String) -> String {
        String(decoding: FileManager.default.contents(atPath: folder.appending(path: file).path) ?? Data(), as: UTF8.self)
    }

    func create(_ file: String) throws { try Data().write(to: folder.appending(path: file)) }

    /// Waits until a file contains `text`.
    func wait(for text: String, in file: String) async throws {
        let isThere = await eventually(within: .seconds(60), every: .milliseconds(50)) { self[file].contains(text) }
        guard isThere else { throw TimedOut(what: "\(text.debugDescription) in \(file); the screen: \(self["screen"])") }
    }

    /// Waits until a program has written its process ID to a file.
    func pid(in file: String) async throws -> pid_t {
        try await wait(for: "\n", in: file)
        return try #require(pid_t(self[file].dropLast()))
    }
}
