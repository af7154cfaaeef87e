import Foundation

/// Decides how the command's processes are stopped before `redlock` suspends itself, and no longer extends the lock. Pure.
///
/// Ctrl-Z misses the steps, and a process may ignore it. So the steps get SIGTSTP, which lets an editor restore the screen, and
/// whatever still runs after ``patience`` gets SIGSTOP.
///
/// A nested `redlock run` is only ever asked to stop, and its descendants are left to it. If we stopped them, we would also resume them,
/// although the nested run's lock may have expired by then.
struct CommandSuspension {
    enum Step: Equatable {
        /// Send a signal to each of these processes, and read the process table again soon.
        case signal([pid_t: Int32])
        case complete
        /// A process does not stop, so the lock must still be extended.
        case failed
    }

    static let patience = Duration.milliseconds(500)
    /// Leaves time for the patience of several nested runs.
    static let limit = Duration.seconds(3)

    private let began: ContinuousClock.Instant
    /// The processes that we have signalled, and so must resume.
    private(set) var signalled: Set<ProcessEntry.Identity> = []
    /// The processes to which we have sent SIGSTOP. Only for these does a halt by a tracer last.
    private var forced: Set<ProcessEntry.Identity> = []
    /// Whether the last reading found nothing running. One such reading is too few, because it misses a child that is born meanwhile.
    private var wasQuiet = false

    init(at now: ContinuousClock.Instant) { began = now }

    /// - Parameters:
    ///   - living: the living processes of the ``CommandWork``.
    ///   - nestedRuns: those of them that are `redlock` processes.
    mutating func next(for living: [ProcessEntry], nestedRuns: Set<pid_t>, commandGroup: pid_t?, at now: ContinuousClock.Instant) -> Step {
        let parents = Dictionary(living.map { ($0.pid, $0.parent) }) { first, _ in first }
        let running = living.filter { process in
            let ancestors = sequence(first: process.parent) { parents[$0] }.prefix(living.count)
            let isStopped = process.isStopped || (process.isHaltedByTracer && forced.contains(process.identity))
            return !isStopped && nestedRuns.isDisjoint(with: ancestors)
        }
        defer { wasQuiet = running.isEmpty }
        if running.isEmpty { return wasQuiet ? .complete : .signal([:]) }
        if now - began >= Self.limit { return .failed }
        let isPatient = now - began < Self.patience
        var signals: [pid_t: Int32] = [:]
        // The command's own group has had a signal already.
        for process in running where !isPatient || process.group != commandGroup {
            let isFirstSignal = signalled.insert(process.identity).inserted
            if !isPatient, !nestedRuns.contains(process.pid) {
                signals[process.pid] = SIGSTOP
                forced.insert(process.identity)
            } else if isFirstSignal {
                signals[process.pid] = SIGTSTP
            }
        }
        return .signal(signals)
    }
}
