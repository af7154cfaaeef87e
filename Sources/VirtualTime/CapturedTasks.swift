import DequeModule

#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

/// A task executor that keeps a thread's tasks on that thread, and runs them in the order in which they become ready.
///
/// `EnqueueHook` redirects every job here that the capturing thread would submit to the global executor. The owner
/// therefore knows when all tasks are suspended, and every run is deterministic.
package final class CapturedTasks: TaskExecutor, @unchecked Sendable {
    /// The thread-local slot that points to the executor of a capturing thread.
    private static let key: pthread_key_t = {
        var key = pthread_key_t()
        pthread_key_create(&key, nil)
        return key
    }()

    /// Whether this Swift runtime lets a thread capture its tasks.
    package static var isSupported: Bool { EnqueueHook.isSupported }

    /// The executor that captures the calling thread's tasks, or nil outside of `capture`.
    static var current: CapturedTasks? { pthread_getspecific(key).map { Unmanaged.fromOpaque($0).takeUnretainedValue() } }

    private var jobs = Deque<UnownedJob>()
    /// Submits a closure from another thread to the capturing thread.
    private let submitToThread: @Sendable (@escaping () -> Void) -> Void

    package init(
        submitToThread: @escaping @Sendable (@escaping () -> Void) -> Void = { _ in preconditionFailure("nothing comes from other threads")
        }
    ) {
        self.submitToThread = submitToThread
    }

    /// Runs `body`. Until it returns, every task that the calling thread starts or resumes is queued on this executor.
    package func capture(_ body: () -> Void) {
        precondition(Self.isSupported, "this Swift runtime has no hook for tasks, so there is no virtual time")
        EnqueueHook.retain()
        pthread_setspecific(Self.key, Unmanaged.passUnretained(self).toOpaque())
        body()
        pthread_setspecific(Self.key, nil)
        EnqueueHook.release()
    }

    /// Whether the caller is on the thread that this executor is capturing.
    package var isOnVirtualThread: Bool { pthread_getspecific(Self.key) == Unmanaged.passUnretained(self).toOpaque() }

    /// Queues a job of a task that prefers this executor. May be called from any thread.
    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        if isOnVirtualThread {
            jobs.append(job)
        } else {
            submitToThread { self.jobs.append(job) }
        }
    }

    /// Queues a job that the enqueue hook has intercepted on the capturing thread.
    func append(_ job: UnownedJob) { jobs.append(job) }

    /// The number of jobs that are ready to run.
    package var readyCount: Int { jobs.count }

    /// Makes the job at `index` run next, by swapping it with the first job. `index` must be below `readyCount`.
    package func swapToFront(_ index: Int) { jobs.swapAt(0, index) }

    /// Runs jobs, including those that become ready meanwhile, until all tasks are suspended.
    package func runAll() { while runNext() {} }

    /// Runs the next job. Returns false if there is none.
    package func runNext() -> Bool {
        guard let job = jobs.popFirst() else { return false }
        job.runSynchronously(on: asUnownedTaskExecutor())
        return true
    }
}
