import RedlockNode
import Synchronization

/// Those who want to know how a lease ends.
struct LossObservers {
    /// Is called once: with the loss when the holder must stop, or with nil after a release. It runs on the event loop, so it must not block.
    typealias Watcher = @Sendable (LeaseLoss?) -> Void

    /// A loss, or nil for a release. The first verdict stands.
    fileprivate var verdict: LeaseLoss??
    /// The loss as a `RedlockError`, with what the nodes answered. Boxed, because few leases have one.
    fileprivate var error: (any Error)?
    fileprivate var all: [(id: UInt64, watcher: Watcher)] = []
    fileprivate var latest: UInt64 = 0
}

extension LeaseRecord {
    /// Why the holder was told to stop; nil if he was not.
    var loss: LeaseLoss? { watchers.withLock { $0.verdict ?? nil } }

    /// The loss as an error; nil while there is none.
    var lossError: RedlockError? { watchers.withLock { $0.error as? RedlockError } }

    /// Tells everyone who watches for a loss, now and later.
    func tell(_ verdict: LeaseLoss?, _ error: @autoclosure () -> RedlockError? = nil) {
        let error = verdict == nil ? nil : error()
        let told = watchers.withLock { watchers in
            guard watchers.verdict == nil else { return [(id: UInt64, watcher: LossObservers.Watcher)]() }
            (watchers.verdict, watchers.error) = (.some(verdict), error)
            defer { watchers.all = [] }
            return watchers.all
        }
        for (_, watcher) in told { watcher(verdict) }
    }

    /// Calls `watcher` at the end of the lease, or at once if it has ended.
    ///
    /// - Returns: what to `forget` it by.
    @discardableResult
    func whenOver(_ watcher: @escaping LossObservers.Watcher) -> UInt64 {
        let (id, verdict) = watchers.withLock { watchers in
            watchers.latest += 1
            if watchers.verdict == nil { watchers.all.append((watchers.latest, watcher)) }
            return (watchers.latest, watchers.verdict)
        }
        if let verdict { watcher(verdict) }
        return id
    }

    /// Calls `stop` if the holder must stop. It cancels tasks, so it runs cancellation handlers of the user, which may block.
    func whenToldToStop(_ stop: @escaping @Sendable () -> Void) -> UInt64 {
        whenOver { [runUserCode = coordinator.environment.runUserCode] loss in if loss != nil { runUserCode(stop) } }
    }

    /// Drops a watcher, because it may keep a task and its result in memory.
    func forget(_ id: UInt64) {
        // Returned, so that the user's code in it does not run under the mutex.
        _ = watchers.withLock { watchers in watchers.all.firstIndex { $0.id == id }.map { watchers.all.remove(at: $0) } }
    }

    /// Waits for a verdict: a loss, or nil if the lease was released or the task cancelled.
    func verdict() async -> LeaseLoss? {
        let (verdicts, answer) = AsyncStream.makeStream(of: LeaseLoss?.self)
        let id = whenOver { answer.yield($0) }
        defer { forget(id) }
        for await verdict in verdicts { return verdict }
        return nil
    }
}
