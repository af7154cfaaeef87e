import Foundation
import Synchronization

/// An event loop on the main thread, on which `redlock run` handles all signals, timers and tasks.
///
/// The system may refuse further threads, in which case Swift's own executor and timers never run. Nothing could then
/// stop the command, although the client would keep extending the lock.
final class MainThreadExecutor: TaskExecutor {
    static let shared = MainThreadExecutor()

    private struct State {
        var jobs: [UnownedJob] = []
        var timers: [(due: ContinuousClock.Instant, step: @Sendable () -> Void)] = []
    }
    private let state = Mutex(State())

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        state.withLock { $0.jobs.append(job) }
        SignalRelay.wake()
    }

    /// Schedules `step` on the main thread. Timers fire in the order of their deadlines.
    func after(_ delay: Duration, _ step: @escaping @Sendable () -> Void) {
        state.withLock { $0.timers.append((.now + delay, step)) }
        SignalRelay.wake()
    }

    /// Runs one iteration of the loop: waits for work, passes signals to `receive`, and runs the pending jobs and due
    /// timers. Call it only on the main thread.
    func runOnce(_ receive: (Int32) -> Void = { _ in }) {
        let nextDeadline = state.withLock { $0.timers.map(\.due).min() }
        SignalRelay.wait(for: nextDeadline.map { $0 - .now }).forEach(receive)
        let (jobs, steps) = state.withLock { state in
            let now = ContinuousClock.now
            let due = state.timers.filter { $0.due <= now }.sorted { $0.due < $1.due }
            state.timers.removeAll { $0.due <= now }
            defer { state.jobs = [] }
            return (state.jobs, due.map(\.step))
        }
        for job in jobs { job.runSynchronously(on: asUnownedTaskExecutor()) }
        for step in steps { step() }
    }
}
