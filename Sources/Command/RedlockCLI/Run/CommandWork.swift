import CChild
import Foundation

/// Finds and signals the *work*: the command and all its descendants, except daemons (see work_rule.c).
///
/// A *step* is work outside the command's process group, as `timeout`, `su -c` and `set -m` make it. A signal for that group misses it.
/// Without the process table, only the group is reached.
struct CommandWork {
    /// The living work at one moment.
    struct Reading {
        let processes: [ProcessEntry]
        /// Whether some work is in the command's group. This is known even where `processes` does not show it.
        let hasGroup: Bool
        /// Whether work has ended just now, and may have started a process that `processes` lacks.
        let isIncomplete: Bool

        var isEmpty: Bool { processes.isEmpty && !hasGroup && !isIncomplete }
    }

    private let run: OpaquePointer
    /// Set from the start of a suspension until the next SIGCONT.
    private var suspension: CommandSuspension?
    /// When the steps get SIGTERM at the latest; nil before the command's end, and after that signal.
    private var terminatesStepsBy: ContinuousClock.Instant?
    /// Whether a step has got that SIGTERM.
    private(set) var hasTerminatedSteps = false
    private var isKilled = false
    /// The work of the latest poll, without the processes that are known to have changed since.
    private(set) var survivors: [ProcessEntry] = []

    init(of command: ChildCommand) { run = command.commandGuard.run }

    func read() -> Reading {
        let work = child_find_work(run)
        defer { free(work.table.rows) }
        let rows = UnsafeBufferPointer(start: work.table.rows, count: Int(work.table.count))
        return Reading(processes: rows.map(ProcessEntry.init(row:)), hasGroup: work.has_group, isIncomplete: work.is_incomplete)
    }

    /// Like ``read()``, and remembers the processes for ``hasKnownSurvivor()``.
    mutating func poll() -> Reading {
        let reading = read()
        survivors = reading.processes
        return reading
    }

    /// Whether a process of the latest poll is still there, unchanged. Each one is dropped at most once, so asking after every exit
    /// costs no more than one poll in all.
    mutating func hasKnownSurvivor() -> Bool {
        while let last = survivors.last, ProcessEntry(reading: last.pid) != last { survivors.removeLast() }
        return !survivors.isEmpty
    }

    /// Sends a signal to the group. SIGKILL goes to the steps too, and SIGCONT to those that we have stopped. Returns false if all of
    /// the group run as a user whom we may not signal.
    mutating func signal(_ number: Int32) -> Bool {
        if number == SIGKILL {
            isKilled = true
            return child_kill_work(run)
        }
        if RunMachine.endingSignals.contains(number) { return child_ask_group_to_end(run, number) }
        if number == SIGCONT { resumeSteps() }
        return child_signal_group(run, number) || !read().hasGroup
    }

    func claim() { child_claim_work(run) }

    func forgetClaims() { child_forget_claims(run) }

    // MARK: Suspending

    /// Takes the next step of a ``CommandSuspension``, and returns it.
    mutating func pollSuspension() -> CommandSuspension.Step {
        var current = suspension ?? CommandSuspension(at: .now)
        let living = read().processes
        let nestedRuns = Set(living.map(\.pid).filter(child_runs_our_program))
        let step = current.next(for: living, nestedRuns: nestedRuns, commandGroup: child_command(run), at: .now)
        suspension = current
        switch step {
        case .signal(let signals): for (pid, number) in signals { kill(pid, number) }
        // The group may have members that the table does not show.
        case .complete: _ = child_signal_group(run, SIGSTOP)
        case .failed: break
        }
        return step
    }

    private mutating func resumeSteps() {
        guard let signalled = suspension.take()?.signalled, !signalled.isEmpty else { return }
        // Younger processes come first, because a parent might react to a stopped child.
        let stopped = read().processes.map(\.identity).filter(signalled.contains)
        for process in stopped.sorted(by: { $0.start > $1.start }) { kill(process.pid, SIGCONT) }
    }

    // MARK: Ending

    /// Schedules the steps' SIGTERM. It waits for the command's end, because a supervisor stops its workers in its own order. The
    /// command may be only a shell around a supervisor, so it also waits for the rest of the group, for half of the grace that is left.
    mutating func commandDidEnd(graceEndsAt: ContinuousClock.Instant) {
        let now = ContinuousClock.now
        terminatesStepsBy = now + (graceEndsAt - now) / 2
    }

    /// Sends the steps' SIGTERM if it is due, repeats a SIGKILL, and returns whether any work was still alive.
    mutating func pollSurvivors() -> Bool {
        let reading = poll()
        guard !reading.isEmpty else { return false }
        if isKilled {
            _ = child_kill_work(run)
        } else if let deadline = terminatesStepsBy, !reading.hasGroup || .now >= deadline {
            terminatesStepsBy = nil
            hasTerminatedSteps = child_terminate_steps(run)
        }
        return true
    }
}
