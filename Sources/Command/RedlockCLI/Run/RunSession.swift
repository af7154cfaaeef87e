import CommandOutput
import Foundation
import Redlock

/// One `redlock run`: does what the ``RunMachine`` decides, and tells it what happens, one thing after the other.
///
/// All of it belongs to the main thread, and nothing here blocks.
final class RunSession: @unchecked Sendable {
    private static let signals = [SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGWINCH, SIGTSTP, SIGCONT, SIGCHLD]

    private let request: RunRequest
    private let redlock: Redlock
    private let thread = MainThread.shared
    private let terminal = ControllingTerminal()
    private var machine: RunMachine
    private var waiting: Task<Void, Never>?
    private var lease: Lease?
    private var child: ChildCommand?
    private var childGuard: CommandGuard?
    /// Counts the times that were armed. Only the last one matters.
    private var armed = 0
    /// Why the lock ends before the command.
    private var cause: String
    private var isLost = false
    private var leavesLock = false
    private var outcome: RunMachine.Outcome?
    private var isOver = false

    /// Gets all that can be refused, so that it is there before the lock is taken.
    init(_ request: RunRequest) throws(CommandFailure) {
        self.request = request
        machine = RunMachine(onLost: request.timing.onLost, clearance: request.timing.clearance)
        cause = "the lock on \(request.name) is lost: it was not extended while this process was stopped"
        try SignalRelay.start(Self.signals)
        try RunMessages.start()
        redlock = try .silent(request.configuration)
    }

    /// Runs to the end. The lock is released and the terminal is ours when this returns.
    func run() -> RunMachine.Outcome {
        takeLock()
        thread.after(.seconds(5)) { self.explainWait() }
        while outcome == nil { thread.turn(take(signal:)) }
        terminal?.rollBack(restoringModes: outcome != .status(0))
        childGuard?.dismiss()
        start { await $0.giveLockBack() }
        // Then the ttl ends the lock. The client's thread may hang, and nobody could end this process.
        thread.after(max(lease?.remainingValidity ?? .zero, .zero) + RunMachine.leaveTime) { self.isOver = true }
        while !isOver { thread.turn() }
        RunMessages.finish(within: 2)
        return outcome ?? .status(ExitStatus.lost)
    }

    private func giveLockBack() async {
        defer { isOver = true }
        if !leavesLock, let lease {
            // If the command never ran, another machine can run it at once, whatever `--at-least` says.
            if child == nil {
                await lease.giveBack()
            } else if request.configuration.waitsForRelease {
                await lease.release()
            } else {
                return await lease.writeRelease()
            }
        }
        await redlock.shutdown()
    }

    /// Ends by SIGINT if Ctrl-C ended the command, as shells expect it: otherwise a script would go on.
    func endIfInterrupted(_ outcome: RunMachine.Outcome) {
        guard outcome == .signal(SIGINT), terminal?.isOurs == true else { return }
        // Ctrl-C went to the command alone if it had the terminal; a script around us waits for it too.
        if machine.usesTerminal {
            signal(SIGINT, SIG_IGN)
            _ = kill(0, SIGINT)
        }
        endBySignal(SIGINT)
    }

    // MARK: What happens

    private func take(signal number: Int32) {
        switch number {
        case SIGCHLD: lookAtChild()
        case SIGCONT: handle(.continued(lockIsValid: lease?.isValid ?? true))
        default: handle(.signalled(number))
        }
    }

    /// The grace, or less if the end of validity is near, as after a suspension of the machine. Nothing is left if the lock was taken
    /// away: to tidy up is work on what the lock protects, and somebody else may be at work there.
    private var graceLeft: Duration {
        guard let lease else { return .zero }
        return min(request.timing.grace, lease.remainingValidity - request.timing.reserve / 2)
    }

    private func lose(_ reason: String) {
        guard !isLost else { return }
        isLost = true
        cause = "the lock on \(request.name) is lost: \(reason)"
        handle(.lost(grace: graceLeft))
    }

    private func lookAtChild() {
        while let child, let event = child.change(keyboard: keyboard(of: child), lockIsValid: lease?.isValid ?? false) { handle(event) }
        if outcome == nil, let child { replaceGuard(of: child) }
    }

    private func keyboard(of child: ChildCommand) -> RunMachine.Keyboard {
        guard let terminal else { return .none }
        // The command may have asked for the terminal in the moment in which it was given it.
        return terminal.isOurs || terminal.belongs(to: child.group) ? .ours : .elsewhere
    }

    /// Looks less and less often.
    private func lookAtGroup(next delay: Duration) {
        guard outcome == nil, let child else { return }
        guard child.hasMembers else { return handle(.groupGone) }
        thread.after(delay) { self.lookAtGroup(next: min(delay * 2, .milliseconds(100))) }
    }

    /// Looks again and again at what the command depends on.
    private func watch(_ lease: Lease, _ child: ChildCommand) {
        guard outcome == nil else { return }
        // The client says so before, unless its thread hangs.
        let left = lease.mustStopBy + request.timing.reserve / 2 - .now
        if left <= .zero { lose("this machine is too busy to extend it in time") }
        replaceGuard(of: child)
        thread.after(left <= .zero ? .seconds(1) : min(left, .seconds(1))) { self.watch(lease, child) }
    }

    /// Somebody may have ended it. It is a child, too, so we notice at once.
    private func replaceGuard(of child: ChildCommand) {
        guard childGuard?.isGone == true, let another = try? CommandGuard.start(grace: request.timing.grace) else { return }
        another.watch(child)
        if isLost { another.hurry() }
        childGuard = another
    }

    private func explainWait() {
        guard case .waiting = machine.state, request.explainsWait else { return }
        start { session in
            let words = await session.request.explanation()
            if case .waiting = session.machine.state { RunMessages.say("still waiting: \(words)") }
        }
    }

    // MARK: What to do

    private func handle(_ event: RunMachine.Event) {
        for effect in machine.handle(event) { perform(effect) }
    }

    private func perform(_ effect: RunMachine.Effect) {
        switch effect {
        case .takeLock: takeLock()
        case .stopWaiting: waiting?.cancel()
        case .startCommand: startCommand()
        case .signalGroup(let number):
            if child?.signal(number) == false {
                RunMessages.say(
                    "the command runs as another user, so redlock cannot end it; write sudo redlock run, not redlock run … sudo")
            }
        case .announceLoss:
            childGuard?.hurry()
            RunMessages.say("\(cause); \(measure)")
        case .announceLateEnd:
            RunMessages.say("the lock on \(request.name) expired before the command ended; another client may have run at the same time")
        case .armGrace(let grace): arm(grace) { $0.handle(.graceOver) }
        case .limitStop:
            arm(request.timing.ttl) { session in
                // macOS does not say when a stopped child goes on.
                session.lookAtChild()
                let stop = session.request.timing.ttl.text
                session.cause = "the lock on \(session.request.name) is lost: the command was stopped for \(stop)"
                session.handle(.stoppedTooLong(grace: session.graceLeft))
            }
        case .watchGroup: thread.after(.zero) { self.lookAtGroup(next: .milliseconds(10)) }
        case .giveTerminal: if let terminal, let child, terminal.isOurs { terminal.give(to: child.group) }
        case .stopOurselves(let group):
            terminal?.rollBack()
            SignalRelay.stopProcess(group: group)
            // If somebody let us go on just now, SIGCONT is here long before.
            arm(.milliseconds(100)) { $0.handle(.notStopped) }
        case .releaseLock: if let lease { start { _ in await lease.release() } }
        case .leaveLock:
            leavesLock = true
            RunMessages.say(
                "programs of the command still run after SIGKILL; the lock on \(request.name) is not released, it expires within its ttl")
        case .finish(let outcome): self.outcome = outcome
        }
    }

    private func takeLock() {
        waiting = start { session in
            do throws(CommandFailure) {
                let lease = try await session.request.takeLock(of: session.redlock)
                session.lease = lease
                session.handle(.locked(isUsable: lease.isValid && lease.mustStopBy > .now))
            } catch {
                if case .waiting = session.machine.state { error.messages.forEach(RunMessages.say) }
                session.handle(.failed(status: error.status))
            }
        }
    }

    private func startCommand() {
        guard let lease else { return }
        // A crash must end this process at once. Swift would first print a backtrace for seconds, in which nobody extends the lock.
        for number in [SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGSEGV] { signal(number, SIG_DFL) }
        let child: ChildCommand
        do {
            if request.timing.onLost != .ignore { childGuard = try CommandGuard.start(grace: request.timing.grace) }
            child = try ChildCommand.start(
                request.program, request.arguments, variables: request.variables(of: lease), guardedBy: childGuard)
        } catch {
            error.messages.forEach(RunMessages.say)
            return handle(.failed(status: error.status))
        }
        self.child = child
        handle(.started(isInteractive: terminal?.isOurs == true && isatty(0) == 1 && isatty(1) == 1))
        watch(lease, child)
        if let atMost = request.command.atMost {
            thread.after(atMost) {
                self.cause = "the command has had the lock on \(self.request.name) for \(atMost.text), as --at-most allows"
                self.handle(.timeOver(grace: self.graceLeft))
            }
        }
        start { session in if let loss = await lease.waitForLoss() { session.lose("\(loss)") } }
    }

    private var measure: String {
        switch machine.state {
        case _ where machine.runsWithoutLock: "the command goes on (--on-lost ignore), and may run at the same time as another holder's"
        case .ending(nil, isKilled: false): "the command gets SIGTERM, and SIGKILL in \(max(graceLeft, .zero).text)"
        case .ending(.some, _): "the programs that the command left get SIGKILL in \(max(graceLeft, .zero).text)"
        default: "the command is killed"
        }
    }

    private func arm(_ delay: Duration, _ step: @escaping @Sendable (RunSession) -> Void) {
        armed += 1
        let number = armed
        thread.after(delay) { if number == self.armed { step(self) } }
    }

    /// Does what takes a while, also on the main thread.
    @discardableResult
    private func start(_ work: @escaping @Sendable (RunSession) async -> Void) -> Task<Void, Never> {
        Task(executorPreference: thread) { await work(self) }
    }
}
