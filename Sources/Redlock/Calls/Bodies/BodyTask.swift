import Synchronization

/// The task in which the body of a `withLock` runs, which any thread can cancel before, during or after the run.
///
/// The body needs a task of its own, because the loss of a lease must cancel the body and not its caller. Where
/// possible, that task starts at once on the caller's thread, which saves two thread switches. A `Task` handle would
/// then be available only after the body's first suspension, which may never come. So the task registers itself here.
final class BodyTask: Sendable {
    /// A running task. It is registered only inside `withUnsafeCurrentTask`, where Swift allows another task to cancel it.
    private struct Registration: @unchecked Sendable {
        let task: UnsafeCurrentTask?
    }

    /// Carries a body's result, which need not be `Sendable`, out of the body's task. That is safe because the task has
    /// ended, and because Swift rejects a body that returns state of an actor.
    private struct Output<Value>: @unchecked Sendable {
        let value: Value
    }

    private let registration = Mutex(Registration(task: nil))
    private let isCancelled = Atomic(false)

    /// Cancels the body, or makes it begin cancelled. This runs the body's cancellation handlers, which may block.
    func cancel() {
        // Only the first call takes the mutex, so that a cancellation handler may cause another one.
        guard !isCancelled.exchange(true, ordering: .sequentiallyConsistent) else { return }
        registration.withLock { $0.task?.cancel() }
    }

    /// Runs `body` under the lease of `scope` in a new task, and waits for it. Cancelling the caller cancels that task.
    ///
    /// - Parameter executor: The executor preference of the new task; nil for the global executor.
    func run<Value>(
        _ body: @escaping @Sendable (Lease) async throws -> Value, in scope: HeldScope, on executor: (any TaskExecutor)?
    ) async throws -> Value {
        let callerActor: (any Actor)? = #isolation
        return try await withTaskCancellationHandler {
            let task = scope.start {
                Self.start(on: executor, isCalledByActor: callerActor != nil) {
                    scope.bodyWillBegin()
                    return try await withUnsafeCurrentTask { task in
                        self.register(Registration(task: task))
                        defer { self.registration.withLock { $0 = Registration(task: nil) } }
                        return Output(value: try await body(scope.lease))
                    }
                }
            }
            return try await task.value.value
        } onCancel: {
            cancel()
        }
    }

    private func register(_ running: Registration) {
        registration.withLock { $0 = running }
        if isCancelled.load(ordering: .sequentiallyConsistent) { running.task?.cancel() }
    }

    /// Starts a task, on the caller's thread if that belongs to the global executor anyway.
    ///
    /// On an actor or an event loop, an immediate start would let a body that belongs elsewhere block that thread.
    private static func start<Value: Sendable>(
        on executor: (any TaskExecutor)?, isCalledByActor: Bool, _ operation: @escaping @Sendable @concurrent () async throws -> Value
    ) -> Task<Value, any Error> {
        #if compiler(>=6.3)
        if #available(macOS 26, *), executor == nil, !isCalledByActor {
            let hasExecutorPreference = withUnsafeCurrentTask { $0?.unownedTaskExecutor != nil }
            if !hasExecutorPreference { return Task.immediate(operation: operation) }
        }
        #endif
        return Task(executorPreference: executor, operation: operation)
    }
}
