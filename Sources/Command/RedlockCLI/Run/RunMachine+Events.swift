import Foundation

extension RunMachine {
    enum Event: Hashable {
        /// The lock was acquired. `isUsable` is false if the lease has already nearly expired, because this process was
        /// paused just after the grant.
        case locked(isUsable: Bool)
        /// The lock was not acquired, or the command could not be started. The error has been printed.
        case failed(status: Int32)
        /// The command has started. It is interactive if we are in the foreground, and standard input and output are
        /// the terminal.
        case started(isInteractive: Bool)
        /// This process received a signal other than SIGCHLD and SIGCONT.
        case signalled(Int32)
        /// This process was resumed by SIGCONT.
        case continued(lockIsValid: Bool)
        /// The command's group and its steps have stopped, after ``Effect/stopAll``.
        case allStopped
        /// This process is not suspended after all: there is no job-control shell that could resume it, or a part of the command cannot
        /// be stopped.
        case notStopped(lockIsValid: Bool)
        case childStopped(by: Int32, foreground: Foreground)
        /// The command ignores SIGTTIN, and these signals have stopped other members of its group. Nil stands for an unknown signal.
        case membersStopped(by: Set<Int32?>, foreground: Foreground, lockIsValid: Bool)
        case childContinued(lockIsValid: Bool)
        /// The command has been suspended for a whole ttl, so the lock is given up. If the command is then sent
        /// SIGTERM, it has `grace` to exit.
        case stoppedTooLong(grace: Duration)
        /// The command's ``SignalDispositions`` have been read. They change when a shell starts up, or replaces itself by `exec`.
        case childExamined(isInteractiveShell: Bool)
        /// The command's group has just got Ctrl-C, Ctrl-\ or a hang-up. The command may end, or go on.
        case interruptHeard
        /// The command has ended after Ctrl-C, Ctrl-\ or a hang-up, which it may have caught. ``childEnded(_:lockIsValid:)`` follows.
        case interrupted
        case childEnded(Outcome, lockIsValid: Bool)
        /// The time limit of `--at-most` has passed. The command has `grace` to exit.
        case timeOver(grace: Duration)
        /// The lock cannot be kept. The command has `grace` to exit.
        case lost(grace: Duration)
        /// The timer that ``Effect/armGrace(_:)`` started has fired: the time allowed for the command to exit, or for
        /// the wait for the lock to be cancelled, is over.
        case graceOver
        /// The last process of the work has exited, after the command itself.
        case workGone(lockIsValid: Bool)
        /// Somebody has killed the ``CommandGuard``, so the command's end will not be reported.
        case guardDied
    }

    /// Which job is in the foreground of the controlling terminal.
    enum Foreground: Hashable {
        /// There is no controlling terminal.
        case none
        /// This process or its command is in the foreground.
        case ours
        /// Another job of the same shell is in the foreground.
        case elsewhere
    }

    enum Effect: Hashable {
        case takeLock
        case stopWaiting
        case startCommand
        /// Send a signal to the command's process group. SIGKILL also goes to its steps, and SIGCONT undoes ``stopAll``.
        case signalGroup(Int32)
        /// A signal that did not come from us may be killing parents. Keep their children from passing for daemons.
        case claimWork
        /// Print that the lock is ending, and what happens to the command.
        case announceLoss
        /// Print that the lock expired before the command exited.
        case announceLateEnd
        /// Start a timer that delivers
        /// ``Event/graceOver`` after this time. There is only one timer, so this cancels that of ``armSuspensionLimit``.
        case armGrace(Duration)
        /// Start a timer that delivers ``Event/stoppedTooLong(grace:)`` after one ttl, so that a suspended command
        /// cannot keep the lock forever.
        case armSuspensionLimit
        /// The command has ended: send SIGTERM to its steps, and deliver ``Event/workGone(lockIsValid:)`` when all work is gone.
        case watchWork
        /// The command has exited by itself: take the terminal back, and deliver ``Event/workGone(lockIsValid:)`` when all work is gone.
        case awaitBackgroundWork
        /// Move the command to the terminal's foreground.
        case giveTerminal
        /// Take the terminal back for the rest of our job, and resume that.
        case returnTerminal
        /// Stop the rest of the command's group and its steps, and deliver ``Event/allStopped`` or ``Event/notStopped``.
        case stopAll
        /// Suspend this process by a signal. With `group`, also suspend the rest of our process group, which the terminal's
        /// signal did not reach.
        case suspendSelf(by: Int32, group: Bool)
        case releaseLock
        /// Let the lock expire instead of releasing it, because processes have survived SIGKILL.
        case letLockExpire
        case finish(Outcome)
    }

    /// How the run ended, which determines the exit status.
    enum Outcome: Sendable, Hashable {
        case status(Int32)
        /// A signal killed the command, or interrupted the wait for the lock.
        case signal(Int32)

        var status: Int32 {
            switch self {
            case .status(let status): status
            case .signal(let number): 128 + number
            }
        }

        var signal: Int32? { if case .signal(let number) = self { number } else { nil } }
    }
}
