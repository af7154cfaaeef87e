import CommandOutput
import Foundation

/// The controlling terminal of this process, which `redlock run` lends to the child command as a shell does for a job.
///
/// The command has its own process group, which starts in the background. It is moved to the foreground at once if its
/// input and output are the terminal, and otherwise only when it tries to read or to change the terminal's modes. In a
/// pipeline such as `redlock run … | less`, the other programs would otherwise be stopped, and Ctrl-C would not reach
/// them.
///
/// The *job* is our own process group, as the shell knows it: `redlock`, the script that has called it, and the rest of the pipeline.
final class ControllingTerminal {
    private struct Loan {
        /// The process group that we have moved to the foreground.
        let borrower: pid_t
        /// The terminal's modes before that.
        let modes: termios
    }

    private let descriptor: Int32
    private var loan: Loan?
    private(set) var listener: InterruptListener?
    private var interrupt: InterruptListener.Interrupt?
    /// Whether the terminal has stopped the other programs of our job, such as a pager, while we go on. The shell then takes the job for
    /// running, and does not resume them.
    var isRestOfJobStopped = false

    init?() {
        descriptor = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
    }

    deinit { close(descriptor) }

    /// Whether our own process group is in the foreground.
    var isOurs: Bool { belongs(to: getpgrp()) }

    func belongs(to group: pid_t) -> Bool { tcgetpgrp(descriptor) == group }

    // MARK: Lending

    /// Moves a process group to the foreground, if ours is there, and listens in it for Ctrl-C.
    func lend(to group: pid_t) {
        guard isOurs else { return }
        startListening()
        listener?.join(group)
        var modes = termios()
        guard tcgetattr(descriptor, &modes) == 0 else { return }
        SignalRelay.withoutTerminalStop {
            if isOurs, tcsetpgrp(descriptor, group) == 0 { loan = Loan(borrower: group, modes: modes) }
        }
    }

    /// Ends a loan, and moves our own process group back to the foreground.
    ///
    /// The shell takes the terminal when the script that called us dies or is stopped. We must leave it there, because a shell that
    /// cannot read its terminal logs its user out.
    ///
    /// - Parameters:
    ///   - restoringModes: whether to restore the modes too, after a command that could not clean up. A killed editor leaves echo off.
    ///   - isStep: whether a process group is a step of the command, to which the command may have passed the terminal on.
    func reclaim(restoringModes: Bool, isStep: (pid_t) -> Bool) {
        guard let loan = loan.take() else { return }
        let owner = tcgetpgrp(descriptor)
        guard owner > 0, owner != getpgrp() else { return }
        let isOwnerGone = kill(-owner, 0) != 0 && errno != EPERM
        guard owner == loan.borrower || isOwnerGone || isStep(owner) else { return }
        var modes = loan.modes
        SignalRelay.withoutTerminalStop {
            guard belongs(to: owner), tcsetpgrp(descriptor, getpgrp()) == 0 else { return }
            // TCSANOW does not wait for pending output, which Ctrl-S may be holding back.
            if restoringModes { tcsetattr(descriptor, TCSANOW, &modes) }
        }
    }

    func resumeRestOfJob() {
        guard isRestOfJobStopped, isOurs else { return }
        isRestOfJobStopped = false
        _ = kill(0, SIGCONT)
    }

    // MARK: Signals that reach only the borrower

    func startListening() { listener = listener ?? InterruptListener() }

    func stopListening(afterSuccess: Bool) {
        if let listener = listener.take() { interrupt = listener.finish(afterSuccess: afterSuccess) }
    }

    /// Stops listening, and returns whether the command has ended because of an interrupt or a hang-up during a loan.
    func hasInterruptedCommand(afterSuccess: Bool) -> Bool {
        stopListening(afterSuccess: afterSuccess)
        let hasHungUp = loan != nil && tcgetpgrp(descriptor) < 0
        // The command inherits an ignored SIGHUP, as under `nohup`, but may set a handler of its own.
        let hasIgnoredHangUp = afterSuccess && InheritedState.atStart.ignoredSignals.contains(SIGHUP)
        return interrupt != nil || (hasHungUp && !hasIgnoredHangUp)
    }

    /// Passes on a Ctrl-C that only the command has received to the script that called us. Also ends this process by SIGINT if
    /// that signal has ended the command, because bash would otherwise continue the script.
    func passOnInterrupt(hasEndedCommand: Bool, wasLent: Bool) {
        let endsUs = hasEndedCommand && isOurs
        // The listener hears nothing if the command has passed the terminal on, as a nested `redlock run` does.
        if interrupt == .ctrlC || (endsUs && wasLent) {
            signal(SIGINT, SIG_IGN)
            _ = kill(0, SIGINT)
        }
        if endsUs { endBySignal(SIGINT) }
    }
}
