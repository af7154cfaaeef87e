import Foundation
import RedisServers
import TestSupport

/// The built `redlock-chaos`, or another command of this package, run as a user would. Its folders are gone with the last reference.
final class ChaosProgram {
    static func path(of command: String) -> String {
        builtProgram(command, unless: "\(command.uppercased().replacing("-", with: "_"))_BINARY")
    }

    /// The folder for the program's output and reports.
    let folder = FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-test-\(UUID())")
    /// The program's temporary directory. The path is short, because it holds the servers' sockets.
    let temporary = URL(filePath: "/tmp/rc-\(String(UInt64.random(in: 0...UInt64.max), radix: 36))")

    init() throws {
        for directory in [folder, temporary] { try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true) }
    }

    deinit { for directory in [folder, temporary] { try? FileManager.default.removeItem(at: directory) } }

    func start(_ arguments: [String], of command: String = "redlock-chaos", _ variables: [String: String] = [:]) async throws
        -> GuardedProcess
    {
        try GuardedProcess(
            Self.path(of: command), arguments, variables: variables.merging(["TMPDIR": temporary.path]) { $1 },
            log: folder.appending(path: "output").path)
    }

    /// A file in its folder, or what it has printed.
    func text(_ name: String = "output") throws -> String { try String(contentsOf: folder.appending(path: name), encoding: .utf8) }

    /// Runs the program and waits for it to exit.
    static func run(_ arguments: String...) async throws -> (status: Int32?, output: String) { try await run(arguments) }

    static func run(
        _ arguments: [String], of command: String = "redlock-chaos", _ variables: [String: String] = [:]
    ) async throws -> (status: Int32?, output: String) {
        let program = try ChaosProgram()
        let process = try await program.start(arguments, of: command, variables)
        _ = await process.waitUntilGone(seconds: nil)
        return (process.exitCode, try program.text())
    }
}
