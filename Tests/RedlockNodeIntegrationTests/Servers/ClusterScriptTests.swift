import Foundation
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import RedisServers

/// The verbs of cluster.sh, and its checks of a state directory that another user may have prepared.
@Suite(.takesTurns, .timeLimit(.minutes(10)))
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

    /// The first of some adjacent free ports, outside the range that other tests use.
    func freePorts(_ count: Int, from range: ClosedRange<Int> = 27_000...31_000) throws -> Int {
        try #require(
            (0..<50).lazy.map { _ in Int.random(in: range) }.first { first in
                (first..<first + count).allSatisfy { (try? HeldPort($0)) != nil }
            })
    }

    private static let good = "nodes=1\nport=7101\nappendonly=no\ntls=no\n"

    @Test("settings are validated before any arithmetic uses them", arguments: ["nodes=TRAP", "port=TRAP", "appendonly=x", "kind=x"])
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

    @Test(
        "the demo asks only for a server, with the command of the machine's package manager, and Valkey will do",
        arguments: [
            ("dnf", "as root: dnf install valkey"), ("apt-get", "as root: apt-get install redis-server"), ("brew", "brew install redis"),
        ])
    func missingTools(manager: String, remedy: String) async throws {
        let folder = try TemporaryDirectory()
        func add(_ name: String, _ script: String) throws {
            try folder.save("#!/bin/sh\n\(script)\n", as: name)
            chmod(folder.file(name), 0o700)
        }
        func demo() async -> String? {
            let error = await #expect(throws: RedisServerError.self) {
                try await Program("bash").run([Self.script, "demo"], variables: ["PATH": folder.path], seconds: 60)
            }
            return error?.description
        }
        // A machine on which nothing can be installed: its user is not root, has no sudo, and Homebrew fails.
        try add("dirname", #"echo "${1%/*}""#)
        try add("id", "echo 1000")
        try add("clang", "exit 0")
        try add(manager, "exit 1")
        try add("swift", "echo building; exit 1")
        let refusal = await demo()
        #expect(refusal?.contains("missing: redis-server; run") == true && refusal?.hasSuffix(remedy) == true, "\(refusal ?? "")")
        try add("valkey-server", "exit 0")
        #expect(await demo()?.hasSuffix("building") == true)
    }

    @Test("a failed run of the tests ends with its failures, the command that repeats them, and the result", arguments: [false, true])
    func failedTests(isLong: Bool) async throws {
        let folder = try TemporaryDirectory()
        try makePrivateDirectory(folder.file(".ci"))
        try folder.save(Repository.text(".ci/test"), as: ".ci/test")
        // This `swift test` writes recorded events to the path in its sixth argument, and fails.
        try folder.save("#!/bin/sh\n[ $1 = build ] || ! cat \"$RECORDED\" >\"$6\"\n", as: "swift")
        chmod(folder.file("swift"), 0o700)
        let variables = [
            "PATH": "\(folder.path):\(Program.searchPath)", "TMPDIR": folder.path, "REDLOCK_LONG_CHECKS": isLong ? "1" : "",
            "RECORDED": Repository.root.appending(path: "Fixtures/failures/test-events.jsonl").path,
        ]
        let error = await #expect(throws: RedisServerError.self) {
            try await Program("bash").run([folder.file(".ci/test"), "--filter", "S"], variables: variables, seconds: 60)
        }
        let output = try #require(error).description
        let filters = #"--filter '^T.S/cases\(n:\)/' --filter '^T.S/`a node.s \[key\]`\(\)/' --filter '^T.S/crash\(\)/'"#
        let failures = """
            FAILED  S.swift:4  two "cases" fail
            FAILED  S.swift:6  a node's [key]
            DID NOT END  S.swift:8:6  crash()
            to run only these tests:
            ./cluster.sh test \(isLong ? "--long " : "")\(filters)
            """
        #expect(output.contains("\n\n\(failures)\n\n"))
        #expect(output.hasSuffix("\n3 passed, 2 failed, 0 skipped"))
    }

    @Test(
        "the verbs start, pause, wipe and kill nodes that have a password, with and without TLS",
        arguments: LongChecks.cases(["redis", "rediss"], plain: ["rediss"]))
    func life(scheme: String) async throws {
        let bash = try Program("bash")
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("redlock cluster \(UUID().uuidString)").path
        let port = try freePorts(2)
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

    @Test("a Sentinel group and a Cluster start admitted, and replace a killed primary", arguments: ["sentinel", "cluster"])
    func group(kind: String) async throws {
        let bash = try Program("bash")
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("redlock-\(UUID().uuidString)").path
        // A Cluster's bus ports are 10000 higher, and must be below the ephemeral range too.
        let port = try freePorts(6, from: 7_200...7_900)
        func cluster(_ arguments: String...) async throws -> String {
            try await bash.run([Self.script, "--dir", directory] + arguments, seconds: 300)
        }
        let role = kind == "cluster" ? "primary, voter 1" : "primary"
        /// The number of the node that `status` shows as the locks' primary.
        func primary() async throws -> Int? {
            let row = try await cluster("status").split(separator: "\n").first { $0.hasSuffix(role) }
            return row?.split(separator: " ").first.flatMap { Int($0) }
        }

        let output = try await cluster("up", "--\(kind)", "--port", "\(port)")
        do {
            let listed = kind == "cluster" ? 0..<3 : 2..<5
            let hosts = listed.map { "127.0.0.1:\(port + $0)" }.joined(separator: ",")
            let url = "redis+\(kind)://\(hosts)" + (kind == "cluster" ? "?voters=3" : "/redlock")
            #expect(output.hasSuffix("URL: \(url)"))
            #expect(try await cluster("env") == "export REDLOCK_NODES='\(url)'")

            let first = try #require(try await primary())
            let redis = try Program("redis-cli")
            let address = ["-p", "\(port + first - 1)"]
            let key = TermMarker.key(prefix: kind == "cluster" ? "{voter1-720}" : "")
            let markerText = try await redis.run(address + ["GET", key])
            let marker = try #require(TermMarker(markerText))
            let info = try await redis.run(address + ["INFO"])
            #expect(marker.since.count == 0)
            #expect(info.contains("run_id:\(marker.term.runID)") && info.contains("master_replid:\(marker.term.replicationID)"))

            _ = try await cluster("kill", "\(first)")
            try await waitFor("a new primary") { try await primary() != nil }
            #expect(try await primary() != first)
        } catch { Issue.record(error) }
        _ = try await cluster("down")
        #expect(!FileManager.default.fileExists(atPath: directory))
        for node in 0..<6 { #expect(try !ProcessTable.mentions("redis-server 127.0.0.1:\(port + node)")) }
    }
}
