import CChild
import Foundation

/// Signals the command's process group and its steps (see ``CommandFamily``), and tells when all are stopped or gone.
///
/// The process table is read only once the run is asked to end, interrupted or suspended. Without it, only the group is reached.
struct CommandProcesses {
    /// Returns the present guard and listener, which are our children but not the command's.
    private let helpers: () -> [pid_t]
    /// Nil once the group is gone, because its number may then become another group's.
    private(set) var group: pid_t?
    private let adoption: OrphanAdoption?
    private var family = CommandFamily()
    /// Set from the start of a suspension until the next SIGCONT.
    private var suspension: CommandSuspension?
    private var hasCommandEnded = false
    /// When the steps get SIGTERM at the latest; nil before the command's end, and after that signal.
    private var terminatesStepsBy: ContinuousClock.Instant?
    /// Whether a step has got that SIGTERM.
    private(set) var hasTerminatedSteps = false
    private var isKilled = false
    /// Whether the last try to read the process table has succeeded.
    private var isFamilyFresh = false

    /// Whether nohup jobs can be told from other steps. If our caller ignores SIGHUP, every step inherits that.
    private static let canTellNohupJobs = !InheritedState.atStart.ignoredSignals.contains(SIGHUP)
    /// The signals that we send, and that end a script without a trap.
    private static let fatalSignals = RunMachine.endingSignals + [SIGUSR1, SIGUSR2]

    init(of command: ChildCommand, adoption: OrphanAdoption?, helpers: @escaping () -> [pid_t]) {
        group = command.group
        self.adoption = adoption
        self.helpers = helpers
    }

    /// Sends a signal to the group. SIGKILL goes to the steps too, and SIGCONT to those that we have stopped. Returns false if all of
    /// the group run as a user whom we may not signal.
    mutating func signal(_ number: Int32) -> Bool {
        if number == SIGKILL {
            isKilled = true
            // The group must neither work nor start steps while the table is read, but its death would orphan the steps.
            _ = signalGroup(SIGSTOP)
            survey()
        } else if number == SIGCONT {
            resumeSteps()
        } else if Self.fatalSignals.contains(number), adoption?.isComplete != true {
            survey()
        }
        return signalGroup(number) || !survey()
    }

    /// Whether a process group is the command's, or one of its steps'.
    mutating func contains(group candidate: pid_t) -> Bool {
        survey()
        return family.contains(group: candidate)
    }

    /// The present steps, as arguments for kill(2). None if the table cannot be read, because older numbers may be a stranger's.
    mutating func findSteps(exceptNohupJobs: Bool) -> [pid_t] {
        survey()
        guard isFamilyFresh else { return [] }
        var present = family
        if exceptNohupJobs, Self.canTellNohupJobs { present.spareNohupJobs() }
        return present.stepTargetsByAge
    }

    // MARK: Suspending

    /// Takes the next step of a ``CommandSuspension``, and returns it.
    mutating func pollSuspension() -> CommandSuspension.Step {
        var current = suspension ?? CommandSuspension(at: .now)
        survey()
        let nestedRuns = Set(family.living.map(\.pid).filter(child_runs_our_program))
        let step = current.next(for: family.living, nestedRuns: nestedRuns, commandGroup: group, at: .now)
        suspension = current
        switch step {
        case .signal(let signals): for (pid, number) in signals { kill(pid, number) }
        // The group may have members that the table does not show.
        case .complete: _ = signalGroup(SIGSTOP)
        case .failed: break
        }
        return step
    }

    private mutating func resumeSteps() {
        guard let signalled = suspension.take()?.signalled, !signalled.isEmpty else { return }
        survey()
        // Younger processes come first, because a parent might react to a stopped child.
        let stopped = family.living.map(\.identity).filter(signalled.contains)
        for process in stopped.sorted(by: { $0.start > $1.start }) { kill(process.pid, SIGCONT) }
    }

    // MARK: Ending

    /// Leaves the present nohup jobs out of all that follows: they get no signal, and nobody waits for them.
    mutating func spareNohupJobs() {
        survey()
        if Self.canTellNohupJobs { family.spareNohupJobs() }
    }

    /// Whether the command, which has ended, has left a member of its group or a step.
    mutating func hasLeftovers() -> Bool {
        let isGroupAlive = survey() && group.map { Self.exists(-$0) } == true
        return isGroupAlive || !family.stepTargets.isEmpty
    }

    /// Schedules the steps' SIGTERM. It waits for the command's end, because a supervisor stops its workers in its own order. The
    /// command may be only a shell around a supervisor, so it also waits for the rest of the group, for half of the grace that is left.
    mutating func commandDidEnd(graceEndsAt: ContinuousClock.Instant) {
        hasCommandEnded = true
        let now = ContinuousClock.now
        terminatesStepsBy = now + (graceEndsAt - now) / 2
    }

    /// Sends the steps' SIGTERM if it is due, and returns whether a member of the group or a step is still alive.
    mutating func pollSurvivors() -> Bool {
        let isGroupAlive = survey()
        if let deadline = terminatesStepsBy, !isGroupAlive || .now >= deadline {
            terminatesStepsBy = nil
            // A stopped process handles SIGTERM only after SIGCONT.
            survey(sendingSteps: [SIGTERM, SIGCONT])
            hasTerminatedSteps = !family.stepTargets.isEmpty
        }
        if isGroupAlive || !family.stepTargets.isEmpty { return true }
        // A reading misses a process whose parent has started it and died meanwhile.
        return survey() || !family.stepTargets.isEmpty
    }

    // MARK: The process table

    /// Reads the process table, and returns whether a member of the group is alive. Steps are signalled only right after that, while
    /// their numbers are fresh. After SIGKILL, every step that is found gets that signal.
    @discardableResult
    private mutating func survey(sendingSteps signals: [Int32] = []) -> Bool {
        let us = getpid()
        let helpers = helpers()
        let table = ProcessEntry.readSession()?.filter { $0.parent != us || !helpers.contains($0.pid) }
        forgetGroupIfGone()
        isFamilyFresh = table != nil
        guard let table else { return group != nil }
        family.update(from: table, commandGroup: group, adopted: adoption?.adopted(in: table) ?? [], at: .now)
        for target in family.stepTargets {
            for number in isKilled ? [SIGKILL] : signals { kill(target, number) }
        }
        guard let group else { return false }
        // kill(2) also counts zombies, and in some containers process 1 never reaps them. Finding no member at all means that /proc
        // hides the processes of other users.
        let members = table.filter { $0.group == group }
        return members.isEmpty || members.contains(where: \.isAlive)
    }

    /// Returns false if the system denies the signal.
    private mutating func signalGroup(_ number: Int32) -> Bool {
        forgetGroupIfGone()
        guard let group else { return true }
        return kill(-group, number) == 0 || errno != EPERM
    }

    private mutating func forgetGroupIfGone() {
        guard hasCommandEnded, let number = group else { return }
        // No new process gets the number of a group that still exists.
        let isReused = Self.exists(number)
        if isReused || !Self.exists(-number) { group = nil }
    }

    /// Whether a process exists, or for a negative number, a process group.
    static func exists(_ target: pid_t) -> Bool { kill(target, 0) == 0 || errno == EPERM }
}
