import Foundation

/// The pure state machine of `redlock run`: it takes events and returns the effects that ``RunSession`` performs, in
/// order.
///
/// The command must end before another client can acquire the lock. When the lock is lost, the command's
/// process group gets SIGTERM, and SIGKILL after the grace period. The run finishes only when the whole group is gone,
/// and with it the command's steps in other groups (see ``CommandFamily``).
///
/// The machine also mirrors job control. A suspended `redlock` extends no lock, so it suspends itself only after all of the command
/// has stopped, and the command resumes only if the lock is still valid.
///
/// If a process uses the terminal from the background, the system sends SIGTTIN or SIGTTOU to its whole group. So the command usually
/// stops too, and then gets the terminal. But `timeout --foreground sh ask` ignores both signals. Only `sh` stops, and no SIGCHLD tells
/// us. So for such a command, the machine also hears of stopped members of its group.
///
/// Timers are armed first, because a signal can take a reading of the process table. Messages are printed last.
struct RunMachine: Hashable {
    enum State: Hashable {
        /// Waiting for the lock. Can transition to: leaving, running, finished.
        case waiting
        /// A signal interrupted the wait, and the acquisition is being cancelled. Can transition to: finished.
        case leaving(signal: Int32)
        /// The command has been started under the lock. If `stop` is set, that signal has suspended the command. Can
        /// transition to: ending, finished.
        case running(stop: Int32?)
        /// The command's process group is being terminated. Once the outcome is set, the command itself has exited and
        /// only its descendants remain. Can transition to: finished.
        case ending(Outcome?, isKilled: Bool)
        case finished
    }

    var onLost = LossPolicy.term
    /// How long the command's descendants may take to exit after a signal has ended the command. The lock is held
    /// meanwhile.
    var descendantGrace = Duration.zero
    /// Whether this process descends from the command of another `redlock run`.
    var hasOuterRun = false
    private(set) var state = State.waiting
    /// Whether the command continues although the lock was lost (`--on-lost ignore`).
    private(set) var runsWithoutLock = false
    /// Whether the command has got the terminal from the start.
    private(set) var isInteractive = false
    /// Whether the command is to have the terminal whenever our job is in the foreground.
    private(set) var usesTerminal = false
    /// Whether the terminal has sent Ctrl-C, Ctrl-\ or a hang-up to the command, and not to us.
    private(set) var isInterrupted = false
    /// Whether the command's group has got such a signal at any time, even if the command has dealt with it.
    private(set) var hasHeardInterrupt = false
    /// Whether one of the `endingSignals` was forwarded to the command.
    private(set) var isAskedToEnd = false
    /// Whether the lease was still valid when the command ended. It may expire after that, while the outcome is written.
    private(set) var hasEndedUnderLock = false
    /// Whether the command has exited with a status of its own: no signal has killed it, and we were not ending it for its lock.
    private(set) var hasCommandExited = false
    /// Whether the command was an interactive shell when it was last examined, or could never be examined.
    private(set) var mayBeInteractiveShell = true

    /// The signals that ask a process to end.
    static let endingSignals = [SIGINT, SIGTERM, SIGHUP, SIGQUIT]
    /// The timeout for cancelling the acquisition. The client's thread may hang, for example if the system refuses it a
    /// resource.
    static let cancellationTimeout = Duration.seconds(5)
    /// How long processes may take to disappear after SIGKILL. Only uninterruptible I/O takes longer.
    static let killTimeout = Duration.seconds(1)

    /// The steps that the ``CommandGuard`` must know: those that we would end if the command exited now.
    var guardedSteps: GuardedSteps {
        switch state {
        case .ending: .all
        case .running where isAskedToEnd || hasHeardInterrupt: sparesNohupJobs ? .exceptNohupJobs : .all
        default: .none
        }
    }

    /// Whether the command's nohup jobs live on if it exits after an interrupt.
    ///
    /// In a shell, Ctrl-C may have been meant for something else, long before its user leaves. In a script, it is meant for the whole work,
    /// and a step may only have inherited its ignored SIGHUP.
    private var sparesNohupJobs: Bool { mayBeInteractiveShell && !isAskedToEnd }

    /// Updates the state for one event, and returns the effects that the caller must perform. An event that is
    /// irrelevant in the current state is ignored.
    mutating func handle(_ event: Event) -> [Effect] {
        switch (state, event) {
        case (.waiting, .locked(isUsable: false)): return [.takeLock]
        case (.waiting, .locked):
            state = .running(stop: nil)
            return [.startCommand]
        case (.waiting, .failed(let status)), (.running, .failed(let status)): return finish(.status(status))
        // The lock may have been granted just as the wait was cancelled.
        case (.leaving(let number), .locked), (.leaving(let number), .failed), (.leaving(let number), .graceOver):
            return finish(.signal(number))
        case (.running, .started(let isInteractive)):
            self.isInteractive = isInteractive
            usesTerminal = isInteractive
            return terminalEffects

        case (_, .signalled(SIGTTIN)), (_, .signalled(SIGTTOU)):
            // A command that has asked for the terminal can ask again. Others may never ask, because they ignore these signals.
            guard state == .running(stop: nil), usesTerminal, !isInteractive else { return [] }
            usesTerminal = false
            return [.returnTerminal]
        case (.waiting, .signalled(SIGTSTP)): return [.suspendSelf(by: SIGTSTP, group: false)]
        case (.waiting, .signalled(SIGWINCH)): return []
        case (.waiting, .signalled(let number)):
            state = .leaving(signal: number)
            return [.stopWaiting, .armGrace(Self.cancellationTimeout)]
        case (.running, .signalled(let number)):
            if Self.endingSignals.contains(number) { isAskedToEnd = true }
            return [.signalGroup(number)]
        // A command that is being terminated must not be suspended.
        case (.ending, .signalled(SIGTSTP)): return []
        case (.ending(_, isKilled: false), .signalled(let number)): return [.signalGroup(number)]

        case (.running, .childStopped(let number, let foreground)): return childStopped(number, foreground)
        case (.running(stop: nil), .membersStopped(let signals, foreground: .ours, let lockIsValid)):
            // A stop by SIGSTOP or Ctrl-Z is no question. An unknown signal counts as a question, which would otherwise hang.
            let wantsTerminal = !signals.isDisjoint(with: [SIGTTIN, SIGTTOU, nil])
            return wantsTerminal && mayResume(lockIsValid) ? grantTerminal() : []
        case (.running(let stop?), .allStopped):
            // An outer run answers SIGTTIN and SIGTTOU with the terminal. Other callers, such as `timeout`, may ignore them.
            let number = hasOuterRun && stop != SIGSTOP ? stop : SIGTSTP
            // Ctrl-Z has already reached our whole process group, unless the command was in the foreground.
            return [.suspendSelf(by: number, group: usesTerminal)]
        case (.running(let stop?), .notStopped(let lockIsValid)):
            // Without a job-control shell the system ignores Ctrl-Z, so the command resumes too. Other stop signals are
            // deliberate.
            return stop == SIGTSTP ? resume(lockIsValid) : [.armSuspensionLimit]
        case (.running(_?), .childContinued(let lockIsValid)), (.running, .continued(let lockIsValid)): return resume(lockIsValid)

        case (.running(_?), .stoppedTooLong(let grace)):
            return end(within: grace) + (onLost == .ignore ? [.releaseLock] : [])
        case (.running, .timeOver(let grace)), (.running, .lost(let grace)): return end(within: grace)
        // The lock is lost while the command is already being terminated for another reason.
        case (.ending(let outcome, isKilled: false), .lost(let grace)):
            state = .ending(outcome.map { _ in .status(ExitStatus.lost) }, isKilled: false)
            return onLost == .ignore ? continueWithoutLock() : [.armGrace(grace), .announceLoss]

        case (.running, .childExamined(let isInteractiveShell)):
            mayBeInteractiveShell = isInteractiveShell
            return []
        case (.running, .interruptHeard):
            hasHeardInterrupt = true
            return [.watchSteps]
        case (.running, .interrupted):
            isInterrupted = true
            return []
        case (.running, .childEnded(let end, let lockIsValid)): return childEnded(end, lockIsValid)
        case (.ending(nil, let isKilled), .childEnded(_, let lockIsValid)):
            hasEndedUnderLock = lockIsValid
            // The command's descendants get the rest of the same grace period.
            state = .ending(.status(ExitStatus.lost), isKilled: isKilled)
            return (isKilled ? [.armGrace(Self.killTimeout)] : []) + [.watchGroup]
        case (.ending(let outcome, isKilled: false), .graceOver):
            state = .ending(outcome, isKilled: true)
            return [.signalGroup(SIGKILL)] + (outcome == nil ? [] : [.armGrace(Self.killTimeout)])
        case (.ending(let outcome?, isKilled: true), .graceOver): return [.letLockExpire] + finish(outcome)
        case (.ending(let outcome?, _), .groupGone): return finish(outcome)
        default: return []
        }
    }

    /// The effects that move the command back to the terminal's foreground; empty if the command does not use the
    /// terminal.
    private var terminalEffects: [Effect] { usesTerminal ? [.giveTerminal] : [] }

    private mutating func finish(_ outcome: Outcome) -> [Effect] {
        state = .finished
        return [.finish(outcome)]
    }

    private mutating func childStopped(_ number: Int32, _ foreground: Foreground) -> [Effect] {
        let wantsTerminal = number == SIGTTIN || number == SIGTTOU
        if wantsTerminal && foreground == .ours { return grantTerminal() }
        state = .running(stop: number)
        // Somebody stopped only the command, and will resume only the command. So this process must keep running.
        if foreground == .none || number == SIGSTOP && foreground == .elsewhere { return [.armSuspensionLimit] }
        // Full-screen programs catch Ctrl-Z, restore the screen, and stop themselves with SIGSTOP.
        if wantsTerminal || number == SIGSTOP { usesTerminal = true }
        return [.stopAll]
    }

    /// Moves the command to the foreground, and resumes the processes that have asked for the terminal.
    private mutating func grantTerminal() -> [Effect] {
        usesTerminal = true
        return [.giveTerminal, .signalGroup(SIGCONT)]
    }

    private func mayResume(_ lockIsValid: Bool) -> Bool { lockIsValid || onLost == .ignore }

    private mutating func resume(_ lockIsValid: Bool) -> [Effect] {
        // The lock expired while we were suspended, so the command must not resume even briefly.
        guard mayResume(lockIsValid) else { return kill() }
        let wasStopped = state != .running(stop: nil)
        state = .running(stop: nil)
        return (wasStopped ? terminalEffects : []) + [.signalGroup(SIGCONT)] + (lockIsValid ? [] : continueWithoutLock())
    }

    private mutating func childEnded(_ end: Outcome, _ lockIsValid: Bool) -> [Effect] {
        hasEndedUnderLock = lockIsValid
        hasCommandExited = end.signal == nil
        let announcement: [Effect] = lockIsValid ? [] : [.announceLateEnd]
        let outcome = lockIsValid ? end : .status(ExitStatus.lost)
        // A script with `set -m` passes the terminal on to a step, and reports that step's Ctrl-C only by its own exit status.
        let reportsCtrlC = usesTerminal && end == .status(128 + SIGINT)
        // If the command exits by itself, the processes that it leaves in the background are meant to keep running.
        guard isAskedToEnd || isInterrupted || reportsCtrlC || end.signal != nil else { return announcement + finish(outcome) }
        // Without the lock, descendants that are stopped must not resume even briefly.
        state = .ending(outcome, isKilled: !lockIsValid)
        let sparing: [Effect] = hasCommandExited && sparesNohupJobs ? [.spareNohupJobs] : []
        guard lockIsValid else {
            let killing: [Effect] = [.signalGroup(SIGKILL), .watchGroup]
            return [.armGrace(Self.killTimeout)] + sparing + killing + announcement
        }
        // The terminal sends these signals to the whole group, so the descendants have already received one.
        let isGroupSignalled = isAskedToEnd || isInterrupted || [SIGINT, SIGQUIT, SIGHUP].contains(end.signal)
        let request: [Effect] = isGroupSignalled ? [] : [.signalGroup(SIGTERM), .signalGroup(SIGCONT)]
        return [.armGrace(descendantGrace)] + sparing + request + [.watchGroup]
    }

    /// Terminates the running command, kills it, or lets it continue without the lock, as `--on-lost` says.
    private mutating func end(within grace: Duration) -> [Effect] {
        if onLost == .ignore { return continueWithoutLock() }
        guard onLost == .term, grace > .zero else { return kill() }
        state = .ending(nil, isKilled: false)
        // A stopped process handles SIGTERM only after SIGCONT.
        return [.armGrace(grace), .signalGroup(SIGTERM), .signalGroup(SIGCONT), .announceLoss]
    }

    private mutating func kill() -> [Effect] {
        state = .ending(nil, isKilled: true)
        return [.signalGroup(SIGKILL), .announceLoss]
    }

    /// Lets the command continue without the lock, and announces that once.
    private mutating func continueWithoutLock() -> [Effect] {
        defer { runsWithoutLock = true }
        return runsWithoutLock ? [] : [.announceLoss]
    }
}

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
        /// The last process of the command's group and its steps has exited.
        case groupGone
    }

    enum GuardedSteps: Hashable {
        case none, exceptNohupJobs, all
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
        /// Send a signal to the command's process group. SIGKILL also goes to its steps, and SIGCONT undoes ``stopAll``. Before one of
        /// the `endingSignals`, do as for ``watchSteps``.
        case signalGroup(Int32)
        /// Tell the guard the `guardedSteps`, now and whenever they change.
        case watchSteps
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
        /// Let the command's nohup jobs live on (see ``CommandFamily``).
        case spareNohupJobs
        /// The command has ended: send SIGTERM to its steps, and deliver ``Event/groupGone`` when they and its process group are gone.
        case watchGroup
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
