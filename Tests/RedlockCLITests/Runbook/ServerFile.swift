import Foundation
import RedisServers
import Testing

extension RedisServer.Options {
    /// A server as people have it: it saves a snapshot when it is stopped, and its redis.conf can be edited.
    ///
    /// `RedisServer` writes a new redis.conf at each start, so that file includes a copy of the edited one. The wildcard allows
    /// the copy to be missing at the first start.
    static let stock = Self(extra: ["save 3600 1", "include ../edited*.conf"])

    /// Like ``stock``, but the server saves nothing.
    static let unsaved = Self(extra: stock.extra + ["save \"\""])
}

/// What an operator does to a server with the options `stock`.
extension RedisServer {
    private var configurationPath: String { directoryPath + "/redis.conf" }

    /// Removes the lines of redis.conf that begin with `setting`, and appends `line`.
    func edit(_ setting: String, to line: String = "") throws {
        try (configuration(without: setting) + line).write(toFile: configurationPath, atomically: true, encoding: .utf8)
    }

    func shutDown(by signal: Int32 = SIGTERM) async throws {
        _ = Foundation.kill(try #require(pid), signal)
        try await patiently("the server has ended") { pid == nil }
        await kill()  // reserves the port
    }

    /// Restarts the server with what an operator, a Sentinel or `CONFIG REWRITE` has left in its redis.conf.
    func restartFromFile(after signal: Int32 = SIGTERM) async throws {
        try await shutDown(by: signal)
        try await startFromFile()
    }

    func startFromFile() async throws {
        let text = try configuration(without: "include")
        try text.write(toFile: directoryPath + "/edited.conf", atomically: true, encoding: .utf8)
        try await restart()
        try text.write(toFile: configurationPath, atomically: true, encoding: .utf8)
    }

    private func configuration(without setting: String) throws -> String {
        let lines = try String(contentsOfFile: configurationPath, encoding: .utf8).split(separator: "\n")
        return lines.filter { !$0.hasPrefix(setting + " ") }.joined(separator: "\n") + "\n"
    }

    /// Sends a command through redis-cli, for a server whose users are not in its options.
    ///
    /// - Parameter login: as in a URL, such as `admin:s3cret@`.
    func send(_ words: [String], login: String) async throws -> String {
        let arguments = words.map { "'\($0)'" }.joined(separator: " ")
        let result = try await Program().shell("redis-cli -c -u redis://\(login)127.0.0.1:\(port) \(arguments)")
        return result.output.trimmingCharacters(in: .newlines)
    }

    /// Follows DeployingNodes.md#persistence.
    ///
    /// - Parameter login: needed if the default user is off.
    func turnOnPersistence(login: String = "") async throws {
        let steps = try PrintedSteps("Persistence", in: "DeployingNodes.md")
        try steps.read("On every server, including replicas")
        if !login.isEmpty {
            let grant = try steps.command("ACL SETUSER")
            #expect(try await send(grant, login: login) == "OK")
            try edit("user default", to: steps.line("user default"))
        }
        let conversion = try steps.command("CONFIG SET")
        #expect(try await send(conversion, login: login) == "OK")
        try steps.read("3. Wait until the append-only file is written")
        try await patiently("the first file is written") { try await showsFirstFile(login: login) }
        try edit("appendonly", to: steps.line("appendonly"))
    }

    /// Whether the server shows every sign that the manual asks for before `appendonly yes` goes into redis.conf.
    func showsFirstFile(login: String = "") async throws -> Bool {
        let query = try PrintedSteps("Persistence", in: "DeployingNodes.md").command("INFO")
        let signs = try MarkdownArticle("DeployingNodes.md").text.matches(of: /`(aof_\w+:\w+)`/).map { String($0.1) }
        let info = try await send(query, login: login)
        return signs.allSatisfy { info.contains($0) }
    }
}
