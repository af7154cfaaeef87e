import ArgumentParser
import TestSupport
import Testing

@testable import RedlockCLI

/// Usage errors must be reported before any node is contacted.
@Suite("Wrong usage", .takesTurns)
struct UsageTests {
    private static let node = LoopbackServer.refusing

    @Test(
        "exits with 64 and says what to do",
        arguments: [
            (["status"], "REDLOCK_NODES"),
            (["status", "--max-ttl", "0s"], "--max-ttl cannot be used: it must be 10ms to 24h"),
            (["status", "redis://:s3cr3t and more@\(node.dropFirst(8))"], "Unexpected argument 2\nredlock: write --node before each URL"),
            (["inspect", "--node", node, "redlock.fence:x"], "choose another"),
            (["run", "--node", node, "x", "ls"], "after --"),
            (["run", "--node", node, "x", "--ttl", "2m", "--", "ls"], "--max-ttl"),
            (["run", "--node", node, "x", "--try", "--wait", "1s", "--", "ls"], "leave one of them out"),
            (["run", "--node", node, "x", "--on-lost", "kill", "--grace", "1s", "--", "ls"], "leave one of them out"),
            (["run", "--node", node, "x", "--on-lost", "ignore", "--at-most", "1h", "--", "ls"], "leave one of them out"),
            (["run", "--node", node, "x", "--name", "y", "--no-name", "--", "ls"], "leave one of them out"),
            (["run", "--node", node, "x", "--name", "a\tb", "--", "ls"], "--name has a character that is not printable"),
            (["run", "--node", node, "x", "--permits", "9223372036854775808", "--", "ls"], "Argument 6 is invalid"),
            (["run", "job", "--node", node, node, "--", "ls"], "write --node before each URL"),
            (["release", "--node", node, "x"], "REDLOCK_TOKEN"),
            (["release", "--node", node, "x", "--force"], "--yes"),
            (["jobs", "--node", node, "--export", "-", "--import", "-"], "exclude each other"),
            (["jobs", "--node", node, "x", "--export", "-"], "leave the names out"),
            (["jobs", "--node", node, "--import", "/dev/zero"], "over the limit"),
            (["jobs", "--node", node, "--import", "/"], "cannot be read"),
            (["jobs", "--node", node, "--run-now"], "write its name"),
            (["jobs", "--node", node, "x", "--repair", "--retire"], "exclude each other"),
            (["run", "--node", node, "x", "--once-per", "5m", "--at-least", "4m", "--", "ls"], "leave one of them out"),
            (["run", "ignore", "--on-lost", "s3cr3t"], "Argument 4 is invalid for '--on-lost"),
            (["run", "ignore", "--on-lost", "x"], "'ignore'"),
            (["bogus"], "bogus"),
            (["runn", "j", "--", "true"], "did you mean run?"),
        ])
    func refuses(arguments: [String], hint: String) async throws {
        let result = try await Program().start(arguments).end
        #expect(result.status == 64 && result.output.isEmpty)
        #expect(result.errors.contains(hint) && !result.errors.contains("cr3t"), "\(result.errors)")
        #expect(result.errors.split(separator: "\n").allSatisfy { $0.hasPrefix("redlock: ") }, "\(result.errors)")
    }

    @Test("a missing subcommand fails, so that a script notices, and prints the help")
    func nothing() async throws {
        let result = try await Program()()
        #expect(result.status == 64 && result.output.contains("SUBCOMMANDS"), "\(result)")
    }

    /// These options are rejected before the configuration is read, so no process is needed.
    @Test(
        "invalid options are rejected",
        arguments: [
            (["inspect"], "resource"),
            (["run", "x", "--on-lost", "panic"], "term"),
            (["run", "x", "--on-held", "256"], "0 to 255"),
            (["release", "x", "--token", "t", "--yes"], "works only with --force"),
            (["release", "x", "--token", "t", "--force", "--yes"], "leave one of them out"),
            (["watch", "--interval", "1ms"], "100ms to 1h"),
            (["watch", "--count", "0"], "1 to 1000000000"),
            (["watch", "--limit", "0"], "1 to 10000"),
            (["bench", "--duration", "2m"], "200ms to 1m"),
            (["bench", "--workers", "0"], "1 to 256"),
        ])
    func options(arguments: [String], hint: String) async throws {
        let error = await #expect(throws: (any Error).self) {
            // For `run`, which is synchronous, parsing alone finds these errors.
            if var command = try RedlockCommand.parseAsRoot(arguments) as? any AsyncParsableCommand { try await command.run() }
        }
        #expect(error.map { RedlockCommand.message(for: $0).contains(hint) } == true, "\(error as Any)")
    }

    @Test(
        "invalid lock names are rejected",
        arguments: [
            ("", "no name"), (String(repeating: "x", count: 70_000), "65536"), ("redlock.fence:x", "choose another"),
            ("redlock.line:x", "choose another"), ("redis://b", "write --node before each URL"),
        ])
    func names(name: String, hint: String) {
        #expect(performing: { try ResourceName.validate(name, prefix: "") }, throws: { "\($0)".contains(hint) })
    }

    @Test(
        "invalid tokens are rejected",
        arguments: [("3fa94c01…", "only the beginning"), ("", "is empty"), ("redlock.shared", "get the token of one holder")])
    func tokens(token: String, hint: String) {
        #expect(performing: { try TokenArgument.read(option: token) }, throws: { "\($0)".contains(hint) })
    }

    @Test(
        "--help succeeds, and has examples and exit statuses",
        arguments: ["redlock"] + RedlockCommand.configuration.subcommands.map { "redlock \($0.configuration.commandName ?? "")" })
    func help(command: String) async throws {
        let result = try await Program.help(of: command)
        #expect(result.status == 0 && result.errors.isEmpty, "\(result.errors)")
        #expect(result.output.split(separator: "\n").allSatisfy { $0.count <= 80 }, "\(result.output)")
        let lines = result.output.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        let examples = try #require(lines.firstIndex(of: "EXAMPLES"))
        let usage = try #require(lines.firstIndex { $0.hasPrefix("USAGE") })
        #expect(lines[examples...].dropFirst().prefix { !$0.isEmpty }.count >= 2, "\(result.output)")
        #expect(lines.contains("EXIT STATUS"))
        // The preformatted sections must not be wrapped again.
        for line in lines[examples..<usage] where !line.isEmpty && !line.hasPrefix("  ") {
            #expect(["EXAMPLES", "JSON", "EXIT STATUS"].contains(line), "\(line)")
        }
    }

    @Test("the help of run reaches its usage line within 45 lines")
    func shortHelp() async throws {
        let lines = try await Program.help(of: "redlock run").output.split(separator: "\n", omittingEmptySubsequences: false)
        #expect(lines.prefix(45).contains { $0.hasPrefix("USAGE") })
    }

    @Test(
        "help describes every key of the JSON output",
        arguments: [
            ("status", "status.json"), ("doctor", "doctor.json"), ("list", "list.json"), ("jobs", "jobs.json"),
            ("inspect", "inspect-named.json"),
            ("inspect", "inspect-waited.json"), ("release", "release-forced.json"),
        ])
    func schema(command: String, fixture: String) async throws {
        let output = try JSONOutput(Golden.text(fixture))
        let help = try await Program.help(of: "redlock \(command)").output
        let undescribed = output.keys.filter { !help.contains($0) }
        #expect(undescribed.isEmpty && output["verdict"] as String? != nil, "\(undescribed)")
        #expect(command == "release" || (output["quorum"] ?? 0) >= 2 && output["counts"] as [String: Int]? != nil)
    }

    @Test("doctor's help describes the keys of a node with Sentinels")
    func witnessSchema() async throws {
        let help = try await Program.help(of: "redlock doctor").output
        #expect(try JSONOutput(Golden.text("doctor-sentinels.json")).keys.filter { !help.contains($0) }.isEmpty)
    }

    @Test("an argument that is not UTF-8 is not echoed")
    func hidesPassword() async throws {
        // A shell writes the byte that no Swift string can hold.
        let url = Self.node.replacing("://", with: "://:s3cret\\377@")
        let bytes = try await Program().shell("exec \(Program.path) status --node \"$(printf '\(url)')\"")
        #expect(bytes.status == 64 && bytes.errors == "redlock: argument 3 is not UTF-8; names of locks and nodes must be\n", "\(bytes)")
    }

    @Test("a token in the wrong place is not echoed, but an unknown option is")
    func hidesToken() async throws {
        let token = "3fa94c01d2e84b7c9a5501f2e3d4c5b6"
        let mistakes = [
            ([token, "or \(token)"], "2 unexpected arguments: 3, 4"),
            (["--force=\(token)"], "'--force' does not take any value."),
            (["--verbose"], "Unknown option '--verbose'"),
            (["--password=\(token)"], "Unknown option '--password'"),
            (["--\(token)"], "Unknown option 3"),
        ]
        for (arguments, hint) in mistakes {
            let result = try await Program().start(["release", "x"] + arguments).end
            #expect(result.status == 64 && result.errors.contains(hint) && !result.errors.contains(token), "\(result)")
        }
    }
}
