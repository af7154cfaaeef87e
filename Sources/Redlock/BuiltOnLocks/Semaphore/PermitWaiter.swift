import RedlockCore
import Synchronization

/// One call's entry in a `PermitQueue`, with the signal on which that call sleeps.
///
/// A wake-up that arrives while the call is not sleeping stays pending, so none is lost between checking the queue and
/// going to sleep. Wake-ups can therefore be spurious, and the call checks the queue again after each one.
final class PermitWaiter: Sendable {
    private struct Signal {
        var isPending = false
        var sleeper: UnsafeContinuation<Void, Never>?
    }

    /// When the call joined its queue.
    let joinedAt: PermitQueue.LogicalTime
    let startedAt: Instant
    private let signal = Mutex(Signal())

    init(joinedAt: PermitQueue.LogicalTime, startedAt: Instant) {
        self.joinedAt = joinedAt
        self.startedAt = startedAt
    }

    /// Ends the call's current sleep, or its next one if it is not sleeping.
    func wake() {
        let sleeper = signal.withLock { signal in
            signal.isPending = signal.sleeper == nil
            return signal.sleeper.take()
        }
        sleeper?.resume()
    }

    /// Suspends until `wake` is called or the task is cancelled.
    func sleep() async {
        await withTaskCancellationHandler {
            await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
                let wasWoken = signal.withLock { signal in
                    defer { signal.isPending = false }
                    if !signal.isPending { signal.sleeper = continuation }
                    return signal.isPending
                }
                if wasWoken { continuation.resume() }
            }
        } onCancel: {
            wake()
        }
    }
}
