import RedlockNode
import Synchronization

/// The callbacks and bodies that wait for a lease to be lost or released, and that outcome once it is known.
struct LossObservers {
    /// A callback that runs once: with the loss when the holder must stop, or with nil after a release.
    ///
    /// It runs on the event loop, so it must not block.
    typealias Callback = @Sendable (LeaseLoss?) -> Void

    /// One party that must learn of the end of a lease.
    enum Observer {
        case callback(Callback)
        /// The body of a `withLock`, which a loss cancels. Not a callback, which would cost each lock two allocations.
        case body(BodyTask)
    }

    /// How the lease ended: `.some(loss)`, or `.some(nil)` for a release. The first outcome stands.
    fileprivate var outcome: LeaseLoss??
    /// The loss as a `RedlockError`, with the nodes' answers. Boxed, because few leases have one.
    fileprivate var error: (any Error)?
    fileprivate var registered: [(id: UInt64, observer: Observer)] = []
    fileprivate var lastID: UInt64 = 0
}

/// Something whose loss or release can be observed: one lock, or all locks of a set.
protocol LossObservable: AnyObject, Sendable {
    var lossObservers: Mutex<LossObservers> { get }
    var coordinator: QuorumCoordinator { get }
}

extension LeaseRecord: LossObservable {}

extension LossObservable {
    /// Why the holder was told to stop; nil if that has not happened.
    var loss: LeaseLoss? { lossObservers.withLock { $0.outcome ?? nil } }

    /// The lease's loss as an error; nil if the holder has not been told to stop.
    var lossError: RedlockError? { lossObservers.withLock { $0.error as? RedlockError } }

    /// Records how the lease has ended, and notifies the registered observers. Only the first call has an effect.
    ///
    /// - Parameter loss: why the holder must stop; nil for a release.
    func notifyObservers(of loss: LeaseLoss?, error: RedlockError? = nil) {
        let registered = lossObservers.withLock { observers in
            guard observers.outcome == nil else { return [(id: UInt64, observer: LossObservers.Observer)]() }
            observers.outcome = .some(loss)
            observers.error = error
            defer { observers.registered = [] }
            return observers.registered
        }
        for (_, observer) in registered { notify(observer, of: loss) }
    }

    private func notify(_ observer: LossObservers.Observer, of loss: LeaseLoss?) {
        switch observer {
        case .callback(let callback):
            callback(loss)
        case .body(let task):
            // Off the event loop, because cancelling a task runs the user's cancellation handlers, which may block.
            if loss != nil { coordinator.environment.runUserCode { task.cancel() } }
        }
    }

    /// Notifies `observer` when the lease is lost or released, or at once if that has happened.
    ///
    /// - Returns: the ID with which the observer can be removed.
    func add(_ observer: LossObservers.Observer) -> UInt64 {
        let registration = lossObservers.withLock { observers in
            observers.lastID += 1
            if observers.outcome == nil { observers.registered.append((observers.lastID, observer)) }
            return (id: observers.lastID, outcome: observers.outcome)
        }
        if let outcome = registration.outcome { notify(observer, of: outcome) }
        return registration.id
    }

    /// Runs `callback` when the lease is lost or released, or at once if that has happened.
    ///
    /// - Returns: the ID with which the callback can be removed.
    @discardableResult
    func whenOver(_ callback: @escaping LossObservers.Callback) -> UInt64 { add(.callback(callback)) }

    /// Removes an observer, which might otherwise keep a task and its result in memory.
    func forget(_ id: UInt64) {
        // The observer is returned from the closure, so that the user's `deinit` does not run under the mutex.
        _ = lossObservers.withLock { observers in
            observers.registered.firstIndex { $0.id == id }.map { observers.registered.remove(at: $0) }
        }
    }

    /// Waits until the lease is lost, and returns the loss; nil if the lease is released or the task is cancelled first.
    func waitForLoss() async -> LeaseLoss? {
        let (outcomes, continuation) = AsyncStream.makeStream(of: LeaseLoss?.self)
        let id = whenOver { continuation.yield($0) }
        defer { forget(id) }
        for await outcome in outcomes { return outcome }
        return nil
    }
}
