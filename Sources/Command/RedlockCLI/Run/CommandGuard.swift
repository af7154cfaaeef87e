import CChild
import Foundation

/// The *guard*: the process that starts the command, reports its changes of state, and ends the work if `redlock` dies or stalls,
/// because nothing would extend the lock then. guard.c has its code.
struct CommandGuard: @unchecked Sendable {
    /// The memory that we share with the guard, which is never unmapped. It is safe to share, hence `@unchecked Sendable`.
    let run: OpaquePointer

    /// How long the guard of an outer run needs to recognize an orphan as a daemon.
    static let settlingTime = Duration.milliseconds(400)

    var process: pid_t { child_guard(run) }

    /// The command's signal dispositions when it ended; nil before that, and on macOS.
    var finalDispositions: SignalDispositions? {
        var row = child_process()
        guard child_read_ended_command(run, &row) else { return nil }
        return SignalDispositions(ignored: UInt64(row.ignored), caught: UInt64(row.caught))
    }

    /// Whether the guard has exited because no descendant is left.
    var isOver: Bool { child_is_over(run) }

    /// Whether the guard has begun to end the work, because its deadline was near.
    var hasActed: Bool { child_guard_has_acted(run) }

    func give(_ orders: child_orders) { child_give_orders(run, orders) }

    /// Reaps our children, and returns true once if somebody has killed the guard. We then take its place as the parent of the work.
    func pollDeath() -> Bool {
        var isKilled = false
        var status: Int32 = 0
        // As process 1, we are also the parent of strangers' orphans.
        while case let pid = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED), pid > 0 {
            if pid == child_command(run) { child_report_status(run, status) }
            guard pid == process else { continue }
            if WaitStatus(status).stopSignal != nil {
                // A stopped guard would neither report nor act.
                kill(process, SIGCONT)
            } else if WaitStatus(status).end != nil {
                isKilled = !isOver
            }
        }
        if isKilled { child_succeed_guard(run) }
        return isKilled
    }

    /// Ends the guard, which stays for as long as it has daemons as children. A message would not do, because a stopped guard reads none.
    func dismiss() {
        // An outer run would take our children for work.
        child_stop_adopting()
        if isRunning() { kill(process, SIGKILL) }
    }

    /// Reaps a guard that was dismissed. The wait has a limit, because a debugger can hold back even a killed process.
    func reap() {
        let deadline = ContinuousClock.now + RunMachine.killTimeout
        while isRunning(), .now < deadline { usleep(200) }
    }

    /// Reaps every child that has ended. At our exit they would pass to process 1, which in some containers never reaps them.
    static func reapEndedChildren() {
        while waitpid(-1, nil, WNOHANG) > 0 {}
    }

    /// Also reaps a guard that has died. Its number may be a stranger's from then on.
    private func isRunning() -> Bool { waitpid(process, nil, WNOHANG) == 0 }
}
