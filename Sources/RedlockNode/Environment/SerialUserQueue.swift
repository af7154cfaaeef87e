import NIOCore
import Synchronization

/// Runs user code in order on `UserThreads`, one job at a time. Adding a job never blocks, so an event loop may do it.
///
/// A serial Dispatch queue would block the event loop for as long as the system refuses to create a thread.
package final class SerialUserQueue: Sendable {
    private struct State {
        var jobs = CircularBuffer<@Sendable () -> Void>()
        /// Whether a thread is running the jobs, or has been requested to.
        var isDraining = false
    }

    private let state = Mutex(State())

    package init() {}

    package func run(_ job: @escaping @Sendable () -> Void) {
        let wasDraining = state.withLock { state in
            defer { state.isDraining = true }
            state.jobs.append(job)
            return state.isDraining
        }
        if !wasDraining { UserThreads.shared.run { self.drain() } }
    }

    private func drain() {
        while let job = nextJob() { job() }
    }

    private func nextJob() -> (@Sendable () -> Void)? {
        state.withLock { state in
            state.isDraining = !state.jobs.isEmpty
            return state.jobs.popFirst()
        }
    }
}
