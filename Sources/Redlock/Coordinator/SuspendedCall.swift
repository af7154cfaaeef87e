import RedlockNode
import Synchronization

/// A caller's task that waits for an answer from a coordinator.
///
/// Swift holds a task's status lock while its cancellation handlers run, and resuming the task takes the same lock. A handler is user code
/// and may block, so a cancelled task is resumed on another thread than the event loop.
///
/// A handler of our own reports the cancellation. Reading the task's own flag would need the `async` form of `withUnsafeCurrentTask`,
/// which leaves the caller's actor, and so costs a caller on the main actor two thread switches.
///
/// The continuation is an unsafe one, because a checked one is allocated.
struct SuspendedCall<Value: Sendable>: @unchecked Sendable {
    private let continuation: UnsafeContinuation<Value, Never>
    /// The suspended task keeps these two alive until `resume`. Counting the references would make threads contend.
    private unowned(unsafe) let cancellation: CancellationFlag
    private unowned(unsafe) let coordinator: QuorumCoordinator

    /// Suspends the calling task until the call that `start` receives is resumed, which must happen exactly once.
    static func suspend(
        waitingFor coordinator: QuorumCoordinator, _ start: (Self) -> Void, onCancel: @Sendable () -> Void = {}
    ) async -> Value {
        let cancellation = CancellationFlag()
        defer { withExtendedLifetime((coordinator, cancellation)) {} }
        return await withTaskCancellationHandler {
            await withUnsafeContinuation { start(Self(continuation: $0, cancellation: cancellation, coordinator: coordinator)) }
        } onCancel: {
            cancellation.isSet.store(true, ordering: .releasing)
            onCancel()
        }
    }

    func resume(returning value: Value) {
        guard cancellation.isSet.load(ordering: .acquiring) else { return continuation.resume(returning: value) }
        coordinator.environment.runUserCode { [continuation] in continuation.resume(returning: value) }
    }

    func resume() where Value == Void { resume(returning: ()) }
}

private final class CancellationFlag: Sendable {
    let isSet = Atomic(false)
}

extension QuorumCoordinator {
    /// Submits a request to the coordinator, and suspends the calling task until it is answered, even if the task is cancelled.
    func submitAndAwaitAnswer<Value: Sendable>(
        to request: (SuspendedCall<Value>) -> CoordinatorRequest, onCancel: @Sendable () -> Void = {}
    ) async -> Value {
        await SuspendedCall.suspend(waitingFor: self, { submit(request($0)) }, onCancel: onCancel)
    }
}
