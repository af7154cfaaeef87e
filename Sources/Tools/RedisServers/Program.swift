import Foundation

/// An installed program, which is run to completion as a ``GuardedProcess`` with a timeout.
///
/// A run ends when the program exits, even if the program leaves daemons running.
package struct Program: Sendable {
    let path: String

    /// Finds a program in `PATH`, and then in the folders of Homebrew and of source builds, because editors often have
    /// a short `PATH`. Valkey's programs stand in for missing ones of Redis.
    package init(_ name: String) throws {
        guard let path = Self.find(name, in: Self.folders + Self.valkeyFolders) else { throw RedisServerError.missingProgram(name) }
        self.path = path
    }

    /// The `PATH` of this process.
    static let inheritedPath = ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin:/bin"

    /// A `PATH` with which scripts find `redis-server` and `redis-cli`, also on a machine that has only Valkey.
    package static let searchPath = ([inheritedPath] + valkeyFolders).joined(separator: ":")

    /// The minimal environment of guarded children, which keeps the developer's own settings away from them.
    static let environment = ["LC_ALL": "C", "PATH": searchPath, "HOME": ProcessInfo.processInfo.environment["HOME"]].compactMapValues {
        $0
    }

    private static let folders = inheritedPath.split(separator: ":").map(String.init) + ["/usr/bin", "/usr/local/bin", "/opt/homebrew/bin"]

    /// A folder with links to Valkey's programs, under the names of Redis's missing ones. Empty if no link is needed.
    private static let valkeyFolders: [String] = {
        let links = ["server", "cli"].compactMap { role -> (name: String, target: String)? in
            guard find("redis-\(role)", in: folders) == nil, let valkey = find("valkey-\(role)", in: folders) else { return nil }
            return ("redis-\(role)", URL(filePath: valkey).path)
        }
        guard !links.isEmpty, let folder = try? ProcessGuard.shared.get().newPath(), mkdir(folder, 0o700) == 0 else { return [] }
        for link in links { symlink(link.target, "\(folder)/\(link.name)") }
        return [folder]
    }()

    private static func find(_ name: String, in folders: [String]) -> String? {
        let candidates = name.contains("/") ? [name] : folders.map { "\($0)/\(name)" }
        return candidates.first { access($0, X_OK) == 0 }
    }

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
