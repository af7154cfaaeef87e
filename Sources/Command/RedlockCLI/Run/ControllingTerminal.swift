import Foundation

/// The controlling terminal of this process, which `redlock run` lends to the child command as a shell does for a job.
///
/// The command has its own process group, which starts in the background. It is moved to the foreground at once if its
/// input and output are the terminal, and otherwise only when it tries to read or to change the terminal's modes. In a
/// pipeline such as `redlock run … | less`, the other programs would otherwise be stopped, and Ctrl-C would not reach
/// them.
final class ControllingTerminal {
    private let descriptor: Int32
    private var modes: termios?
    /// Whether the command's process group has been made the foreground group.
    private(set) var isGiven = false

    init?() {
        descriptor = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        // We reclaim the terminal and print messages from the background, which would otherwise stop this process.
        signal(SIGTTOU, SIG_IGN)
    }

    deinit { close(descriptor) }

    /// Whether our own process group is in the foreground.
    var isOurs: Bool { tcgetpgrp(descriptor) == getpgrp() }

    func belongs(to group: pid_t) -> Bool { tcgetpgrp(descriptor) == group }

    /// Moves a process group to the foreground. The first call saves the terminal's modes.
    func give(to group: pid_t) {
        var current = termios()
        if modes == nil, tcgetattr(descriptor, &current) == 0 { modes = current }
        isGiven = tcsetpgrp(descriptor, group) == 0
    }

    /// Moves our own process group back to the foreground.
    ///
    /// - Parameter restoringModes: whether to restore the saved modes, after a command that could not clean up. A
    ///   killed editor leaves echo off.
    func reclaim(restoringModes: Bool = false) {
        guard isGiven else { return }
        isGiven = false
        tcsetpgrp(descriptor, getpgrp())
        // TCSANOW does not wait for pending output, which Ctrl-S may be holding back.
        if restoringModes, var modes { tcsetattr(descriptor, TCSANOW, &modes) }
    }
}
