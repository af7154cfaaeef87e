import RedlockNode
import Synchronization

/// The callbacks that wait for a lease to be lost or released, and that outcome once it is known.
struct LossObservers {
    /// A callback that runs once: with the loss when the holder must stop, or with nil after a release.
    ///
    /// It runs on the event loop, so it must not block.
    typealias Callback = @Sendable (LeaseLoss?) -> Void

    /// How the lease ended: `.some(loss)`, or `.some(nil)` for a release. The first outcome stands.
    fileprivate var outcome: LeaseLoss??
    /// The loss as a `RedlockError`, with the nodes' answers. Boxed, because few leases have one.
    fileprivate var error: (any Error)?
    fileprivate var callbacks: [(id: UInt64, callback: Callback)] = []
    fileprivate var lastID: UInt64 = 0
}

extension LeaseRecord {
    /// Why the holder was told to stop; nil if that has not happened.
    var loss: LeaseLoss? { lossObservers.withLock { $0.outcome ?? nil } }

    /// The lease's loss as an error; nil if the holder has not been told to stop.
    var lossError: RedlockError? { lossObservers.withLock { $0.error as? RedlockError } }

    /// Records how the lease has ended, and runs the registered callbacks. Only the first call has an effect.
    ///
    /// - Parameter loss: why the holder must stop; nil for a release.
    func notifyObservers(of loss: LeaseLoss?, error: RedlockError? = nil) {
        let callbacks = lossObservers.withLock { observers in
            guard observers.outcome == nil else { return [(id: UInt64, callback: LossObservers.Callback)]() }
            observers.outcome = .some(loss)
            observers.error = error
            defer { observers.callbacks = [] }
            return observers.callbacks
        }
        for (_, callback) in callbacks { callback(loss) }
    }

    /// Runs `callback` when the lease is lost or released, or at once if that has happened.
    ///
    /// - Returns: the ID with which the callback can be removed.
    @discardableResult
    func whenOver(_ callback: @escaping LossObservers.Callback) -> UInt64 {
        let registration = lossObservers.withLock { observers in
            observers.lastID += 1
            if observers.outcome == nil { observers.callbacks.append((observers.lastID, callback)) }
            return (id: observers.lastID, outcome: observers.outcome)
        }
        if let outcome = registration.outcome { callback(outcome) }
        return registration.id
    }

    /// Runs `stop` when the holder must stop. It runs off the event loop, because cancelling a task runs the user's
    /// cancellation handlers, which may block.
    func whenToldToStop(_ stop: @escaping @Sendable () -> Void) -> UInt64 {
        whenOver { [runUserCode = coordinator.environment.runUserCode] loss in
            if loss != nil { runUserCode(stop) }
        }
    }

    /// Removes a callback, which might otherwise keep a task and its result in memory.
    func forget(_ id: UInt64) {
        // The callback is returned from the closure, so that the user's `deinit` does not run under the mutex.
        _ = lossObservers.withLock { observers in
            observers.callbacks.firstIndex { $0.id == id }.map { observers.callbacks.remove(at: $0) }
        }
    }

    /// Waits until the lease is lost, and returns the loss; nil if the lease is released or the task is cancelled first.
    func verdict() async -> LeaseLoss? {
        let (outcomes, continuation) = AsyncStream.makeStream(of: LeaseLoss?.self)
        let id = whenOver { continuation.yield($0) }
        defer { forget(id) }
        for await outcome in outcomes { return outcome }
        return nil
    }
}
