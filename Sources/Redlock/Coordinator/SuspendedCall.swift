import RedlockNode

/// A caller's task that waits for an answer from a coordinator.
///
/// Swift holds a task's status lock while its cancellation handlers run, and resuming the task takes the same lock. A handler is user code
/// and may block, so a cancelled task is resumed on another thread than the event loop. Swift sets the task's flag before it runs any handler.
///
/// The continuation is an unsafe one, because a checked one is allocated.
struct SuspendedCall<Value: Sendable>: @unchecked Sendable {
    private let continuation: UnsafeContinuation<Value, Never>
    /// Points into the suspended task's own frame, so it is valid only until `resume`.
    ///
    /// An `UnsafeCurrentTask` is a counted reference, and copies of a call outlive `resume`. Their release would touch freed
    /// memory if the task is an `async let`, which ends with its scope. For any other task, it could run the `deinit` of the
    /// task's result on the event loop.
    private let task: UnsafePointer<UnsafeCurrentTask?>
    /// The suspended task keeps its coordinator alive. Counting this reference would make all callers' threads contend.
    private unowned(unsafe) let coordinator: QuorumCoordinator

    /// Suspends the calling task until the call that `start` receives is resumed, which must happen exactly once.
    static func suspend(waitingFor coordinator: QuorumCoordinator, _ start: (Self) -> Void) async -> Value {
        defer { withExtendedLifetime(coordinator) {} }
        var task = withUnsafeCurrentTask { $0 }
        return await suspend(&task, waitingFor: coordinator, start)
    }

    /// A function of its own, because a pointer argument is valid for a whole call, and `withUnsafePointer` is not async.
    private static func suspend(
        _ task: UnsafePointer<UnsafeCurrentTask?>, waitingFor coordinator: QuorumCoordinator, _ start: (Self) -> Void
    ) async -> Value {
        await withUnsafeContinuation { start(Self(continuation: $0, task: task, coordinator: coordinator)) }
    }

    func resume(returning value: Value) {
        guard isTaskCancelled() else { return continuation.resume(returning: value) }
        coordinator.environment.runUserCode { [continuation] in continuation.resume(returning: value) }
    }

    func resume() where Value == Void { resume(returning: ()) }

    /// Reads the task's flag, which any thread may do. Never inlined, so that no temporary reference lasts beyond `resume`.
    @inline(never)
    private func isTaskCancelled() -> Bool { task.pointee?.isCancelled == true }
}

extension QuorumCoordinator {
    /// Submits a request to the coordinator, and suspends the calling task until it is answered.
    func submitAndAwaitAnswer<Value: Sendable>(to request: (SuspendedCall<Value>) -> CoordinatorRequest) async -> Value {
        await SuspendedCall.suspend(waitingFor: self) { submit(request($0)) }
    }
}
