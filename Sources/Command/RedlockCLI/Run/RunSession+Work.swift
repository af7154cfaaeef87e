import CommandOutput
import Foundation

/// Follows the rest of the work once the command itself has ended.
extension RunSession {
    /// A shorter wait is not announced, because cron would mail the line. A `tee` needs a moment to finish, and so does a daemon to detach.
    private static let silentWait = Duration.milliseconds(500)

    func awaitBackgroundWork() {
        work?.forgetClaims()
        // Ctrl-C and Ctrl-Z must reach us from now on.
        reclaimTerminal(restoringModes: machine.ownOutcome != .status(0))
        // The guard reports each exit of an orphan. Only a process that detaches has to be polled for.
        keepPollingWork(next: .milliseconds(5), atMost: .seconds(1))
        executor.after(Self.silentWait) { self.announceBackgroundWork() }
    }

    /// Polls with exponential backoff until the work is gone.
    func keepPollingWork(next delay: Duration, atMost limit: Duration) {
        pollWork()
        guard outcome == nil else { return }
        executor.after(delay) { self.keepPollingWork(next: min(delay * 2, limit), atMost: limit) }
    }

    /// Tells the machine if the command and the rest of the work are gone.
    func pollWork() {
        var isGone = false
        if machine.awaitsBackgroundWork, let reading = work?.read() {
            isGone = reading.isEmpty
            hangUp(stoppedAmong: reading.processes)
        } else if case .ending(_?, _) = machine.state {
            isGone = work?.pollSurvivors() != true
            if machine.hasCommandExited, work?.hasTerminatedSteps == true { announceLeftovers() }
        }
        guard isGone else { return }
        // Work that the guard has ended is not done.
        pollGuard()
        handle(.workGone(lockIsValid: isLockValid))
    }

    /// Treats background work that waits for the terminal as the system treats a stopped job whose shell has exited. Nobody would ever
    /// resume it, so it would keep the lock forever.
    private func hangUp(stoppedAmong processes: [ProcessEntry]) {
        guard terminal != nil, machine.state == .running(stop: nil), isLockValid else { return }
        for process in processes where process.isStopped && process.stopSignal != SIGSTOP {
            kill(process.pid, SIGHUP)
            kill(process.pid, SIGCONT)
        }
    }

    private func announceBackgroundWork() {
        guard machine.awaitsBackgroundWork, let reading = work?.read(), !reading.isEmpty else { return }
        var names = reading.processes.prefix(3).map { "\(Escaping.name($0.name)) (pid \($0.pid))" }
        if reading.processes.count > names.count { names.append("\(reading.processes.count - names.count) more") }
        RunMessages.log(
            "the command has exited; keeping the lock on \(request.name) and waiting for "
                + (names.isEmpty ? "its process group" : names.joined(separator: ", "))
                + "; start a program with setsid if it must outlive the lock")
    }
}
