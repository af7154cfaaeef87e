import Foundation
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("Which commands of redlock run are interactive shells", .takesTurns)
struct SignalDispositionsTests {
    /// What Linux shows of a program's SIGTSTP, SIGTTIN, SIGTTOU and SIGQUIT.
    struct Sample: CustomTestStringConvertible {
        let testDescription: String
        let dispositions: SignalDispositions

        init(_ name: String, ignores ignored: [Int32], catches caught: [Int32] = []) {
            func mask(_ signals: [Int32]) -> UInt64 { signals.reduce(0) { $0 | UInt64(1) << ($1 - 1) } }
            testDescription = name
            dispositions = SignalDispositions(ignored: mask(ignored), caught: mask(caught))
        }
    }

    private static let shells = [
        Sample("bash, zsh and tcsh", ignores: [SIGTSTP, SIGTTIN, SIGTTOU, SIGQUIT]),
        Sample("dash and BusyBox", ignores: [SIGTSTP, SIGTTOU, SIGQUIT]),
        Sample("fish", ignores: [SIGTSTP, SIGTTOU, SIGQUIT], catches: [SIGTTIN]),
        Sample("ksh93", ignores: [SIGTTIN, SIGTTOU], catches: [SIGTSTP, SIGQUIT]),
        Sample("mksh", ignores: [SIGTSTP, SIGTTIN, SIGTTOU], catches: [SIGQUIT]),
    ]

    private static let others = [
        Sample("a bash script", ignores: [SIGQUIT]),
        Sample("a bash script that ignores Ctrl-Z", ignores: [SIGTSTP, SIGQUIT]),
        Sample("a dash script with set -m", ignores: [SIGTSTP, SIGTTOU]),
        Sample("a dash script with set -m and a trap for SIGQUIT", ignores: [SIGTSTP, SIGTTOU], catches: [SIGQUIT]),
        Sample("timeout", ignores: [SIGTTIN, SIGTTOU], catches: [SIGQUIT]),
        Sample("redlock run", ignores: [], catches: [SIGTSTP, SIGTTIN, SIGTTOU, SIGQUIT]),
    ]

    @Test(arguments: shells)
    func `an interactive shell is recognized`(shell: Sample) {
        #expect(shell.dispositions.areThoseOfInteractiveShell)
    }

    @Test(arguments: others)
    func `a program that shares only some of its dispositions is not`(program: Sample) {
        #expect(!program.dispositions.areThoseOfInteractiveShell)
    }
}
