import CChild
import Foundation

/// An idle process in the command's group, which notes whether that group gets SIGINT or SIGQUIT.
///
/// A terminal sends Ctrl-C only to its foreground group. While that is the command's, the script that called us misses it,
/// and would go on to its next step. The command's exit status does not tell either, because it may catch the signal. We must
/// know of the signal too, to end the command's steps.
///
/// Keeping the command in the background until it uses the terminal would miss every Ctrl-C after a prompt. It would also
/// delay a prompt below a program that ignores SIGTTIN, as `timeout --foreground` does.
struct InterruptListener {
    enum Interrupt {
        case ctrlC
        /// Ctrl-\, or a program's signal to its own group, as when a nested run passes on Ctrl-C. Not passed on to the script.
        case other
    }

    /// The signal that we get as soon as the command's group has got SIGINT, SIGQUIT or SIGHUP.
    static let alert = CHILD_LISTENER_ALERT

    private(set) var process: pid_t = 0
    /// The listener ends when this pipe closes, so it cannot outlive us.
    private var pipe: Int32 = -1

    init?() {
        guard child_start_listener(&process, &pipe) == 0 else { return nil }
    }

    func join(_ group: pid_t) { setpgid(process, group) }

    /// Moves the listener out of the command's group. It remembers what it has heard.
    func leaveGroup() { setpgid(process, process) }

    /// Ends the listener, and returns what has interrupted the command.
    ///
    /// A command that has gone on for some seconds and then succeeded has dealt with Ctrl-C, as a shell does that discards a line.
    /// Other signals count only after a failure, because Ctrl-\ makes some programs print their status and go on.
    func finish(afterSuccess: Bool) -> Interrupt? {
        var status: Int32 = 0
        // Somebody may have killed the listener.
        guard waitpid(process, &status, WNOHANG) == 0 else { return nil }
        close(pipe)
        // SIGSTOP for the command's group may have stopped the listener too.
        kill(process, SIGCONT)
        while waitpid(process, &status, 0) < 0, errno == EINTR {}
        let exitStatus = status >> 8
        func has(_ bit: Int32) -> Bool { exitStatus & bit != 0 }
        if afterSuccess { return has(CHILD_HEARD_RECENTLY) ? .ctrlC : nil }
        if has(CHILD_HEARD_CTRL_C) { return .ctrlC }
        return has(CHILD_HEARD_SIGNAL) ? .other : nil
    }
}
