import Foundation

/// An installed program, which is run to completion as a ``GuardedProcess`` with a timeout.
///
/// A run ends when the program exits, even if the program leaves daemons running.
package struct Program: Sendable {
    let path: String

    /// Finds a program in `PATH`, and then in the folders of Homebrew and of source builds, because editors often have
    /// a short `PATH`.
    package init(_ name: String) throws {
        let listed = ProcessInfo.processInfo.environment["PATH"]?.split(separator: ":").map(String.init) ?? []
        let folders = listed + ["/usr/bin", "/usr/local/bin", "/opt/homebrew/bin"]
        let candidates = name.contains("/") ? [name] : folders.map { "\($0)/\(name)" }
        guard let path = candidates.first(where: { access($0, X_OK) == 0 }) else { throw RedisServerError.missingProgram(name) }
        self.path = path
    }

    /// The minimal environment of guarded children, which keeps the developer's own settings away from them.
    static let environment = ["PATH", "HOME"].reduce(into: ["LC_ALL": "C"]) { $0[$1] = ProcessInfo.processInfo.environment[$1] }

    /// Runs the program, and returns its interleaved output and errors without surrounding whitespace.
    ///
    /// - Throws: if the program fails, or if it is killed because it takes longer than `seconds`.
    package func run(_ arguments: [String], variables: [String: String] = [:], seconds: Double = 10) async throws -> String {
        try await BlockingQueue().run {
            let folder = try TemporaryDirectory()
            let process = try GuardedProcess(path, arguments, variables: variables, log: folder.file("log"))
            process.closeInput()
            let isInTime = process.blockUntilGone(seconds: seconds)
            process.killAndWait()
            let output = folder.text(of: "log").trimmingCharacters(in: .whitespacesAndNewlines)
            guard isInTime, process.exitCode == 0 else {
                throw RedisServerError.commandFailed(
                    command: ([path] + arguments).joined(separator: " "),
                    reason: isInTime ? "failed with code \(process.exitCode ?? -1)" : "took more than \(seconds) s", output: output)
            }
            return output
        }
    }
}
