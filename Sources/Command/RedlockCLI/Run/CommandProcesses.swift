import Foundation

/// Signals the command's process group and its steps (see ``CommandFamily``), and tells when all are gone.
///
/// The process table is read only while the run is being ended. Without it, only the group is reached.
struct CommandProcesses {
    /// Nil once the group is gone, because its number may then become another group's.
    private var group: pid_t?
    /// Nil until we send a signal that can end the command. Ctrl-C comes from the terminal instead.
    private var family: CommandFamily?
    private var hasCommandEnded = false
    /// When the steps get SIGTERM at the latest; nil before the command's end, and after that signal.
    private var terminatesStepsBy: ContinuousClock.Instant?
    private var isKilled = false

    /// The signals that we send, and that end a script without a trap.
    private static let fatalSignals = RunMachine.endingSignals + [SIGUSR1, SIGUSR2, SIGKILL]

    init(of command: ChildCommand) { group = command.group }

    /// Sends a signal to the group, and SIGKILL to the steps too. Returns false if all of the group run as a user whom we may not signal.
    mutating func signal(_ number: Int32) -> Bool {
        if number == SIGKILL {
            isKilled = true
            // The group must neither work nor start steps while the table is read, but its death would orphan the steps.
            _ = signalGroup(SIGSTOP)
        }
        if Self.fatalSignals.contains(number) {
            family = family ?? CommandFamily()
            survey()
        }
        return signalGroup(number) || !survey()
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
        }
        return isGroupAlive || family?.stepTargets.isEmpty == false
    }

    /// Reads the process table, and returns whether a member of the group is alive. Steps are signalled only here, while their
    /// numbers are fresh. After SIGKILL, every step that is found gets that signal.
    @discardableResult
    private mutating func survey(sendingSteps signals: [Int32] = []) -> Bool {
        let table = ProcessEntry.readSession()
        forgetGroupIfGone()
        guard let table else { return group != nil }
        family?.update(from: table, commandGroup: group, at: .now)
        for target in family?.stepTargets ?? [] {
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

    private static func exists(_ target: pid_t) -> Bool { kill(target, 0) == 0 || errno == EPERM }
}
