import Foundation

/// Which signals a process ignores or catches, and what that says about it. Pure.
struct SignalDispositions: Sendable, Hashable {
    /// Bit masks, in which bit N - 1 stands for signal N.
    let ignored: UInt64
    let caught: UInt64

    func ignores(_ signal: Int32) -> Bool { ignored & Self.bit(of: signal) != 0 }

    /// Whether the process behaves like an interactive shell, which ignores SIGTTOU so that it can take the terminal back from a job,
    /// and which neither Ctrl-Z nor Ctrl-\ may affect.
    ///
    /// Fewer signals would not do. A dash script with `set -m` ignores SIGTTOU and SIGTSTP, and `timeout` ignores SIGTTOU and catches
    /// SIGQUIT. Caught signals count because ksh catches both keys. It also ignores SIGTTIN, unlike that script with a trap for SIGQUIT.
    var areThoseOfInteractiveShell: Bool {
        guard ignores(SIGTTOU), handles(SIGTSTP), handles(SIGQUIT) else { return false }
        return ignores(SIGQUIT) || ignores(SIGTTIN)
    }

    private func handles(_ signal: Int32) -> Bool { (ignored | caught) & Self.bit(of: signal) != 0 }

    private static func bit(of signal: Int32) -> UInt64 { 1 << (signal - 1) }
}
