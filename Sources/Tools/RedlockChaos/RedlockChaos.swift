import ArgumentParser
import CommandOutput
import Foundation
import RedisServers
import Redlock
import RedlockCore

/// Tries to break Redlock, in virtual time and on real servers.
@main
struct RedlockChaos: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "redlock-chaos",
        abstract: "Test Redlock, or a service that uses it, under injected faults.",
        discussion: """
            Start with `test` to test your own service, or with `run` to test the library. Both start their own local Redis servers. \
            `simulate`, `replay` and `explore` need no servers.

            On Ctrl-C, SIGTERM or SIGHUP, every command stops early and reports what it has found so far. Press Ctrl-C again to exit \
            immediately.

            EXIT STATUS
              0   No problem was found.
              1   A guarantee was violated, or your service failed the test.
              64  Invalid usage.
            Each command's help lists its other statuses.
            """,
        version: Redlock.version,
        subcommands: [
            TestCommand.self, Run.self, FailoverCommand.self, Suite.self, Baseline.self, Simulate.self, Replay.self, Explore.self,
            HeirsCommand.self, Nightly.self, ClientCommand.self,
        ])

    static func main() async {
        let arguments = CommandLine.arguments
        SecretArguments.hideFromProcessList()
        // The harness's own child processes have nothing to report.
        if arguments.dropFirst().first != ClientCommand.configuration.commandName { prepareToReport() }
        do {
            var command = try parseAsRoot(Array(arguments.dropFirst()))
            if var command = command as? any AsyncParsableCommand { try await command.run() } else { try command.run() }
        } catch {
            if error is ExitCode || exitCode(for: error) == .success { exit(withError: error) }
            let lines = SecretArguments.removed(from: fullMessage(for: error), arguments: arguments).unicodeScalars
                .split(separator: "\n", omittingEmptySubsequences: false)
            for line in lines { try? Terminal.error.write(Quoting.oneLine(String(line)) + "\n") }
            Foundation.exit(exitCode(for: error).rawValue)
        }
    }

    /// Makes sure that neither a signal nor a closed output keeps a command from reaching its verdict.
    private static func prepareToReport() {
        Interruption.watch()
        signal(SIGPIPE, SIG_IGN)
        // Otherwise the next file or socket would get a closed stream's number, and with it the output.
        for descriptor in STDIN_FILENO...STDERR_FILENO where fcntl(descriptor, F_GETFD) == -1 { _ = open("/dev/null", O_RDWR) }
    }
}

extension ProgressLine {
    /// Prints an error of the harness itself.
    func fail(_ text: String) { say("redlock-chaos: \(Escaping.paragraph(text))") }

    /// Runs the work of a command on real servers. If the work throws, prints the error as a harness failure and throws exit code 2.
    func orHarnessFailure<Value>(_ work: () async throws -> Value) async throws(ExitCode) -> Value {
        defer { end() }
        do {
            try OpenFiles.require()
            return try await work()
        } catch {
            end()
            fail("\(error)")
            throw ExitCode(RunResult.Word.harnessFailure.exitCode)
        }
    }
}
