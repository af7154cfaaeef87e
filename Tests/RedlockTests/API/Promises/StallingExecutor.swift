/// An executor that a test in virtual time can stall, like an actor or a thread pool that is busy with other work.
final class StallingExecutor: SerialExecutor, TaskExecutor {
    /// The jobs that wait for the stall to end; nil if there is no stall.
    private let backlog = Shared<[UnownedJob]?>(nil)
    private let isActorExecutor: Bool

    private init(isActorExecutor: Bool) { self.isActorExecutor = isActorExecutor }

    /// What is busy: only the caller's actor, or every thread of the caller's tasks.
    enum Place: CaseIterable { case actor, pool }

    /// Starts `call` in a task that stalls with the returned executor.
    static func start(on place: Place, _ call: @escaping @Sendable (isolated (any Actor)?) async -> Void) -> StallingExecutor {
        let executor = StallingExecutor(isActorExecutor: place == .actor)
        switch place {
        case .actor: Task { await call(Caller(executor: executor)) }
        case .pool: Task(executorPreference: executor) { await call(nil) }
        }
        return executor
    }

    func stall() { backlog.withLock { $0 = [] } }

    func resume() { backlog.withLock { $0.take() }?.forEach(run) }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        let isStalled = backlog.withLock { $0?.append(job) != nil }
        if !isStalled { run(job) }
    }

    /// A detached task runs on the one thread of virtual time.
    private func run(_ job: UnownedJob) {
        Task.detached { [self] in
            if isActorExecutor {
                job.runSynchronously(on: asUnownedSerialExecutor())
            } else {
                job.runSynchronously(on: asUnownedTaskExecutor())
            }
        }
    }

    private actor Caller {
        let executor: StallingExecutor

        init(executor: StallingExecutor) { self.executor = executor }

        nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }
    }
}
