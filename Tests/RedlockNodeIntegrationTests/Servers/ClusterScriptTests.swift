import Foundation
import TestSupport
import Testing

@testable import RedisServers

/// The verbs of cluster.sh, and its checks of a state directory that another user may have prepared.
@Suite(.timeLimit(.minutes(10)))
struct ClusterScriptTests {
    private static let script = Repository.root.appending(path: "cluster.sh").path

    /// Runs `cluster.sh status` on a directory with these settings, and returns its error, or nil if it succeeds.
    private func statusError(settings: String, mode: Int = 0o700, owner: Int? = nil) async throws -> String? {
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("redlock-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        // Bash executes a command substitution in an array index when it evaluates the value as arithmetic.
        let trap = "BASH_VERSINFO[$(touch \(directory.path)/ran)0]"
        try settings.replacing("TRAP", with: trap).write(
            to: directory.appendingPathComponent("settings"), atomically: true, encoding: .utf8)
        var attributes: [FileAttributeKey: Any] = [.posixPermissions: mode]
        if let owner { attributes[.ownerAccountID] = owner }
        try FileManager.default.setAttributes(attributes, ofItemAtPath: directory.path)
        defer { #expect(!FileManager.default.fileExists(atPath: directory.appendingPathComponent("ran").path), "it ran a command") }
        do {
            _ = try await Program("bash").run([Self.script, "--dir", directory.path, "status"])
            return nil
        } catch { return "\(error)" }
    }

    private static let good = "nodes=1\nport=7101\nappendonly=no\ntls=no\n"

    @Test("settings are validated before any arithmetic uses them", arguments: ["nodes=TRAP", "port=TRAP", "appendonly=x"])
    func settings(line: String) async throws {
        #expect(try await statusError(settings: Self.good) == nil)
        #expect(try await statusError(settings: Self.good + line + "\n")?.contains("settings is damaged") == true)
    }

    @Test("a directory that others can write to is refused, and the error names the remedy", arguments: [0o770, 0o707])
    func writable(mode: Int) async throws {
        #expect(try await statusError(settings: Self.good, mode: mode)?.contains("run chmod go-w") == true)
    }

    @Test("another user's directory is refused", .enabled(if: geteuid() == 0, "only root can give a directory away"))
    func foreign() async throws {
        #expect(try await statusError(settings: Self.good, owner: 65534)?.contains("belongs to another user") == true)
    }

    @Test("the verbs start, pause, wipe and kill nodes that have a password, with and without TLS", arguments: ["redis", "rediss"])
    func life(scheme: String) async throws {
        let bash = try Program("bash")
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("redlock cluster \(UUID().uuidString)").path
        // Two adjacent free ports, above the range that other tests use.
        let port = try #require(
            (0..<50).lazy.map { _ in Int.random(in: 27_000...31_000) }.first { port in
                (try? HeldPort(port)) != nil && (try? HeldPort(port + 1)) != nil
            })
        func cluster(_ arguments: String...) async throws -> String {
            try await bash.run([Self.script, "--dir", directory] + arguments, seconds: 300)
        }
        /// Sends a command to a node through the URL that `env` prints. redis-cli needs a user name in that URL.
        func send(_ node: Int, _ command: String, seconds: Double = 10) async throws -> String {
            let script = #"""
                eval "$1"; url=$(echo "$REDLOCK_NODES" | cut -d, -f"$2"); command=$3; set --
                case $url in *ca=*) set -- --cacert "$(printf %b "$(echo "${url#*ca=}" | sed 's/%/\\x/g')")" ;; esac
                redis-cli --no-auth-warning -u "$(echo "${url%%\?*}" | sed 's|//:|//default:|')" "$@" $command
                """#
            return try await bash.run(["-c", script, "ask", try await cluster("env"), "\(node)", command], seconds: seconds)
        }

        // The password comes from standard input, so that it appears in no command line.
        let up = #"printf '%s\n' "$PASSWORD" | bash "$0" "$@" --password -"#
        _ = try await bash.run(
            ["-c", up, Self.script, "up", "--dir", directory, "--nodes", "2", "--port", "\(port)"] + (scheme == "rediss" ? ["--tls"] : []),
            variables: ["PASSWORD": #"a b"c\d#é:@/?%'"#], seconds: 300)
        do {
            #expect(try await cluster("env").hasPrefix("export REDLOCK_NODES='\(scheme)://:a%20b%22c%5"))
            for node in 1...2 { #expect(try await send(node, "SET key \(node)") == "OK") }

            _ = try await cluster("pause", "2")
            #expect(try await cluster("status").contains("paused"))
            await #expect(throws: RedisServerError.self) { try await send(2, "GET key", seconds: 1) }
            _ = try await cluster("resume", "2")
            #expect(try await send(2, "GET key") == "2")

            _ = try await cluster("wipe", "2")
            #expect(try await send(2, "EXISTS key redlock.admitted") == "0")
            #expect(try await send(1, "EXISTS key redlock.admitted") == "2")
            _ = try await cluster("kill", "1")
            #expect(try await cluster("status").contains("dead"))
            _ = try await cluster("start", "1")
            #expect(try await send(1, "EXISTS key") == "0")
        } catch { Issue.record(error) }
        _ = try await cluster("down")
        #expect(!FileManager.default.fileExists(atPath: directory))
        #expect(try !ProcessTable.mentions("redis-server 127.0.0.1:\(port)"))
    }
}
