import RedlockCore
import Synchronization

/// A public call that makes several lock requests: for several locks, for a permit, or to be elected.
///
/// The time limits apply to the call and not to each request, so all of its requests share one `CallBudget`. They are
/// also queued at the nodes by the call's start, and the call reports their outcome to the metrics, once.
final class CompositeCall: Sendable {
    let startedAt: Instant
    private let sharedBudget: Mutex<CallBudget>

    init(startedAt: Instant, budget: CallBudget) {
        self.startedAt = startedAt
        sharedBudget = Mutex(budget)
    }

    /// Validates the time limits of a call that begins now.
    ///
    /// - Parameter waiting: how long the call waits for holders; nil for the client's setting.
    convenience init(in runtime: ClientRuntime, waiting: Duration?, options: LeaseOptions) throws(RedlockError) {
        let waitingForNodes = try runtime.configuration.waitingForNodes(options.waitingForNodes)
        let startedAt = runtime.now
        let giveUpAt = startedAt + (try runtime.configuration.waiting(waiting))
        self.init(startedAt: startedAt, budget: CallBudget(giveUpAt: giveUpAt, waitingForNodes: waitingForNodes))
    }

    var budget: CallBudget { sharedBudget.withLock { $0 } }

    /// Changes the budget. A coordinator does that before it answers one of the call's requests.
    func updateBudget(_ change: (inout CallBudget) -> Void) { sharedBudget.withLock { change(&$0) } }

    /// Whether `error` ends the call, however much of its wait for holders is left. A request reports an outage
    /// only when it has used up `waitingForNodes`, if that is set, or when a pause outlasts the whole call.
    func isEnded(by error: RedlockError) -> Bool {
        guard error.cause != .tie else { return false }
        return !error.isRetryable || error.cause == .longPause || (error.code == .unreachable && budget.waitingForNodes != nil)
    }

    /// Returns `request` as one of this call's requests, with a `waiting` of its own.
    func part(_ request: LockRequest, waiting: Nanoseconds) -> LockRequest {
        var request = request
        request.call = self
        request.waiting = waiting.duration
        return request
    }
}
