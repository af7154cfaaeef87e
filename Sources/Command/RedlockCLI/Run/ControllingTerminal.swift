import Foundation

/// The terminal this process can be stopped from, if it has one.
///
/// The command has a process group of its own, which the terminal does not know. It gets the terminal at once if its input and
/// output are the terminal, and otherwise only when it asks for it, by reading or by changing its modes: in a pipeline such as
/// `redlock run … | less` the others would be stopped if the command had the terminal from the start, and Ctrl-C would not reach
/// them.
final class ControllingTerminal {
    private let descriptor: Int32
    private var modes: termios?
    private(set) var isGiven = false

    init?() {
        descriptor = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        // Taking it back, and writing a message meanwhile, is done from the background.
        signal(SIGTTOU, SIG_IGN)
    }

    deinit { close(descriptor) }

    var isOurs: Bool { tcgetpgrp(descriptor) == getpgrp() }

    func belongs(to group: pid_t) -> Bool { tcgetpgrp(descriptor) == group }

    func give(to group: pid_t) {
        var current = termios()
        if modes == nil, tcgetattr(descriptor, &current) == 0 { modes = current }
        isGiven = tcsetpgrp(descriptor, group) == 0
    }

    /// - Parameter restoringModes: after a command that had no chance to tidy up; an editor leaves a terminal without echo.
    func rollBack(restoringModes: Bool = false) {
        guard isGiven else { return }
        isGiven = false
        tcsetpgrp(descriptor, getpgrp())
        // Not after the output: Ctrl-S may hold that back.
        if restoringModes, var modes { tcsetattr(descriptor, TCSANOW, &modes) }
    }
}
