import Dispatch
import NIOCore
import Synchronization

/// Runs code of the user, such as cancellation handlers, which may block.
///
/// Neither of the obvious places would do. An event loop that is blocked extends no lease. Swift's own threads are as many as
/// there are cores, and so are those of Dispatch's global queues on Linux: one more comes every second. Dispatch also blocks its caller
/// for as long as the system refuses a thread.
///
/// So threads are started as needed, and end when there are no jobs. One standby thread stays, for when the system refuses another.
final class UserThreads: Sendable {
    /// Starts a thread, and returns 0 or the number of an error.
    typealias ThreadStarter = @Sendable (@escaping @Sendable () -> Void) -> Int32

    static let shared = UserThreads()

    private struct State {
        var jobs = CircularBuffer<@Sendable () -> Void>()
        /// A thread was asked for and has not begun yet.
        var isThreadComing = false
        var hasStandby = false

        /// Whether one more thread has to be asked for, because those that run may all be blocked.
        mutating func needsThread() -> Bool {
            guard !jobs.isEmpty, !isThreadComing else { return false }
            isThreadComing = true
            return true
        }
    }

    private let state = Mutex(State())
    private let startThread: ThreadStarter
    private let standbyWakeUp = DispatchSemaphore(value: 0)

    init(startThread: @escaping ThreadStarter = SystemThread.start) {
        self.startThread = startThread
        let code = startThread {
            while true {
                self.standbyWakeUp.wait()
                self.work()
            }
        }
        state.withLock { $0.hasStandby = code == 0 }
    }

    /// Runs `job` soon, whatever became of the jobs before it, and never on the caller's thread.
    func run(_ job: @escaping @Sendable () -> Void) {
        let needsThread = state.withLock { state in
            state.jobs.append(job)
            return state.needsThread()
        }
        if needsThread { addThread() }
    }

    private func addThread() {
        let code = startThread {
            self.state.withLock { $0.isThreadComing = false }
            self.work()
        }
        guard code != 0 else { return }
        let hasStandby = state.withLock { state in
            state.isThreadComing = false
            return state.hasStandby
        }
        if hasStandby {
            standbyWakeUp.signal()
        } else {
            // The last resort: Dispatch may have an idle thread, and otherwise waits until the system grants one.
            DispatchQueue.global().async { self.work() }
        }
    }

    private func work() {
        while true {
            let (job, needsThread) = state.withLock { state in
                let job = state.jobs.popFirst()
                return (job, state.needsThread())
            }
            guard let job else { return }
            if needsThread { addThread() }
            job()
        }
    }
}

/// Runs tasks wherever `run` does: on an event loop, or where code of the user may block.
package final class ClosureExecutor: TaskExecutor {
    private let run: @Sendable (@escaping @Sendable () -> Void) -> Void

    package init(run: @escaping @Sendable (@escaping @Sendable () -> Void) -> Void) { self.run = run }

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        run { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
