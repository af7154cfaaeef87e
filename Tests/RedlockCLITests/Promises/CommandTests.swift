import Foundation
import Redlock
import TestSupport
import Testing

/// Checks that the command-line interface keeps everything that scripts may depend on.
@Suite("Promises of the commands", .takesTurns)
struct CommandTests {
    @Test("every option, verb, variable and exit status is in the help")
    func help() async throws {
        for line in try Promises.lines("commands.txt") {
            let parts = line.split(separator: ": ", maxSplits: 1)
            let help = try await Program.help(of: String(parts[0])).output
            let words = help.split { !($0.isASCII && ($0.isLetter || $0.isNumber) || $0 == "_" || $0 == "-") }
            let missing = Set(parts[1].split(separator: " ")).subtracting(words)
            #expect(missing.isEmpty, "\(parts[0]) --help does not say \(missing.sorted())")
        }
    }

    @Test("--version prints the version, and Changes.md goes up to it")
    func version() async throws {
        let version = try await Program()("--version")
        #expect(version.status == 0 && version.errors.isEmpty && version.output == "\(Redlock.version)\n", "\(version)")
        #expect(try Repository.text("Sources/Redlock/Redlock.docc/Changes.md").contains("goes up to \(Redlock.version)."))
    }

    @Test("every setting has its variable")
    func variables() {
        let names = ["nodes", "user", "password"] + Setting.all.map(\.name) + Setting.tlsNames.map { "tls.\($0)" }
        let promised = """
            NODES USER PASSWORD MAX_TTL PREFIX DRIFT QUARANTINE TIMEOUT ATTEMPT_TIMEOUT WAITING FENCING SCRIPTS HOLDER_NAME LANES TLS_CA \
            TLS_CERT TLS_KEY TLS_SERVER_NAME TLS_MIN_VERSION FAILOVER
            """
        let missing = Set(promised.split(separator: " ").map { "REDLOCK_\($0)" }).subtracting(names.map(Setting.variable))
        #expect(missing.isEmpty)
    }
}
