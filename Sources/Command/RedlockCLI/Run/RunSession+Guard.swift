import CChild
import Foundation
import Redlock

/// Keeps the orders of the ``CommandGuard`` up to date, and notices what happens to it.
extension RunSession {
    /// What the guard is to do if this process dies or stalls now.
    func guardOrders(for lease: Lease) -> child_orders {
        // The clock is read first, so that a stall between the two readings makes the deadline earlier.
        let now = child_now()
        let validity = lease.remainingValidity
        // If the lease has ended, this process ends the work itself, and can tell why.
        if validity > .zero { guardDeadline = now + Int64((validity - request.timing.guardReserve) / .milliseconds(1)) }
        let grace = guardGivesGrace ? request.timing.grace : .zero
        return child_orders(
            deadline: guardDeadline, grace: Int64(grace / .milliseconds(1)), spares_nohup: machine.sparesNohupJobs,
            has_exited_by_itself: machine.hasExitedByItself, listener: terminal?.listener?.process ?? 0)
    }

    func informGuard() {
        guard let lease, let child else { return }
        child.commandGuard.give(guardOrders(for: lease))
    }

    func setGuardGrace(_ hasGrace: Bool) {
        guardGivesGrace = hasGrace
        informGuard()
    }

    /// Passes each extension of the lease on to the guard, well before the guard would act on the old deadline.
    func keepGuardInformed() {
        guard outcome == nil else { return }
        examineChild()
        informGuard()
        executor.after(request.timing.reserve / 4) { self.keepGuardInformed() }
    }

    /// Gives an outer run time to recognize the daemons that it has just adopted from us. It distrusts new orphans once we pass on Ctrl-C.
    func letDaemonsSettle() {
        guard machine.hasOuterRun, machine.usesTerminal, !machine.hasExitedByItself, !machine.isAskedToEnd else { return }
        if child?.commandGuard.isOver == false { usleep(useconds_t(CommandGuard.settlingTime / .microseconds(1))) }
    }

    /// Tells the machine if the guard has acted or died. Call this before any report of the guard, whose signal may have ended the command.
    func pollGuard() {
        guard let commandGuard = child?.commandGuard else { return }
        // With `--on-lost ignore`, the guard only reports on the command, which we can do as its new parent.
        if commandGuard.pollDeath(), request.timing.onLost != .ignore || !child_adopts_orphans() {
            lossExplanation = "the guard process of the lock on \(request.name) was killed"
            handle(.guardDied)
        }
        if commandGuard.hasActed { lose("it was not renewed while this process was stopped") }
    }
}
