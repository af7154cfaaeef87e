import DequeModule
import Foundation

/// Runs the tasks of a thread on that thread, in the order in which they can continue.
///
/// `EnqueueHook` brings the jobs here that a capturing thread would give to the global executor. So it is known when all tasks wait, and
/// every run is the same.
package final class CapturedTasks: TaskExecutor, @unchecked Sendable {
    private static let key: pthread_key_t = {
        var key = pthread_key_t()
        pthread_key_create(&key, nil)
        return key
    }()

    /// Whether this Swift runtime lets a thread capture its tasks.
    package static var isSupported: Bool { EnqueueHook.isSupported }

    /// The tasks that the calling thread captures.
    static var current: CapturedTasks? { pthread_getspecific(key).map { Unmanaged.fromOpaque($0).takeUnretainedValue() } }

    private var jobs = Deque<UnownedJob>()
    /// Runs something on this thread for another one.
    private let runHere: @Sendable (@escaping () -> Void) -> Void

    package init(
        runHere: @escaping @Sendable (@escaping () -> Void) -> Void = { _ in preconditionFailure("nothing comes from other threads") }
    ) {
        self.runHere = runHere
    }

    /// Runs `body`. Until it returns, all tasks that this thread starts or continues come here.
    package func capture(_ body: () -> Void) {
        precondition(Self.isSupported, "this Swift runtime has no hook for tasks, so there is no virtual time")
        EnqueueHook.retain()
        pthread_setspecific(Self.key, Unmanaged.passUnretained(self).toOpaque())
        body()
        pthread_setspecific(Self.key, nil)
        EnqueueHook.release()
    }

    /// Whether the caller is on the thread of these tasks.
    package var isHere: Bool { pthread_getspecific(Self.key) == Unmanaged.passUnretained(self).toOpaque() }

    /// Takes jobs of tasks that prefer this executor.
    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        if isHere { jobs.append(job) } else { runHere { self.jobs.append(job) } }
    }

    func append(_ job: UnownedJob) { jobs.append(job) }

    /// How many jobs can run.
    package var readyCount: Int { jobs.count }

    /// Lets the job at this position, which is below `readyCount`, run next.
    package func prefer(at index: Int) { jobs.swapAt(0, index) }

    /// Runs everything that can continue, and what follows from it.
    package func runAll() { while runNext() {} }

    /// Runs the next job. Returns false if there is none.
    package func runNext() -> Bool {
        guard let job = jobs.popFirst() else { return false }
        job.runSynchronously(on: asUnownedTaskExecutor())
        return true
    }
}
