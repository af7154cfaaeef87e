import Dispatch
import NIOCore
package import RedlockCore
import Synchronization

/// A thread pool for user code that may block, such as cancellation handlers.
///
/// No existing executor is suitable. A blocked event loop extends no leases. Swift's cooperative pool has one
/// thread per core. So do Dispatch's global queues on Linux, which add only one thread per second, and Dispatch
/// blocks its caller for as long as the system refuses to create a thread.
///
/// So this pool starts threads on demand, and they exit when no jobs are left. One standby thread always stays,
/// in case the system refuses to create another.
final class UserThreads: Sendable {
    /// A function that starts a thread, and returns 0 or an error number.
    typealias ThreadStarter = @Sendable (@escaping @Sendable () -> Void) -> Int32

    static let shared = UserThreads()

    private struct State {
        var jobs = CircularBuffer<@Sendable () -> Void>()
        /// Whether a thread was requested and has not started running yet.
        var isThreadStarting = false
        var hasStandby = false

        /// Returns whether the caller must start a thread, and records that it will. A waiting job always needs a new
        /// thread, because all running threads may be blocked.
        mutating func claimThreadStart() -> Bool {
            guard !jobs.isEmpty, !isThreadStarting else { return false }
            isThreadStarting = true
            return true
        }
    }

    private let state = Mutex(State())
    private let startThread: ThreadStarter
    private let standbyWakeUp = DispatchSemaphore(value: 0)

    init(startThread: @escaping ThreadStarter = SystemThread.start) {
        self.startThread = startThread
        let errorNumber = startThread {
            while true {
                self.standbyWakeUp.wait()
                self.work()
            }
        }
        state.withLock { $0.hasStandby = errorNumber == 0 }
    }

    /// Runs `job` soon, even if earlier jobs are blocked, and never on the caller's thread.
    func run(_ job: @escaping @Sendable () -> Void) {
        let needsThread = state.withLock { state in
            state.jobs.append(job)
            return state.claimThreadStart()
        }
        if needsThread { addThread() }
    }

    /// Starts a worker thread, or wakes the standby thread if the system refuses one.
    private func addThread() {
        let errorNumber = startThread {
            self.state.withLock { $0.isThreadStarting = false }
            self.work()
        }
        guard errorNumber != 0 else { return }
        let hasStandby = state.withLock { state in
            state.isThreadStarting = false
            return state.hasStandby
        }
        if hasStandby {
            standbyWakeUp.signal()
        } else {
            // The last resort: Dispatch may have an idle thread, and otherwise waits until the system grants one.
            DispatchQueue.global().async { self.work() }
        }
    }

    /// Runs jobs until none is left. Before each job it starts another thread for the remaining ones, because the job
    /// may block.
    private func work() {
        while true {
            let (job, needsThread) = state.withLock { state in
                let job = state.jobs.popFirst()
                return (job, state.claimThreadStart())
            }
            guard let job else { return }
            if needsThread { addThread() }
            job()
        }
    }
}

extension SerialUserQueue {
    /// Blocks the calling thread until the jobs that were added before have run, or for `limit` of real time.
    package func waitForEarlierJobs(atMost limit: Nanoseconds) {
        let done = DispatchSemaphore(value: 0)
        run { done.signal() }
        _ = done.wait(timeout: .now() + .nanoseconds(Int(limit.count)))
    }
}

/// A task executor that passes each job to a closure, which runs it on an event loop or on `UserThreads`, for example.
package final class ClosureExecutor: TaskExecutor {
    private let run: @Sendable (@escaping @Sendable () -> Void) -> Void

    package init(run: @escaping @Sendable (@escaping @Sendable () -> Void) -> Void) { self.run = run }

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        run { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
