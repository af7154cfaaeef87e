import RedlockCore
import Synchronization

/// A public call that makes several lock requests: for several locks, for a permit, or to be elected.
///
/// The time limits apply to the call and not to each request, so all of its requests share one `CallBudget`. They are
/// also queued at the nodes by the call's start, and the call reports their outcome to the metrics, once.
///
/// The call's steps run in its caller's task, which may not get a thread for a long time. The coordinators run on, so they
/// limit what the client keeps for the call meanwhile.
final class CompositeCall: Sendable {
    /// How long after an answer a call's task usually has made its next step.
    private static let timeToResume = Nanoseconds.milliseconds(250)

    private struct Progress {
        var requestsUnderWay = 0
        var nextStepBy = Instant.distantPast
        /// Whether the call's concurrent requests are alternatives, of which it wants only the first that is granted.
        var isRacing = false
        var winner: ObjectIdentifier?
    }

    let startedAt: Instant
    private let sharedBudget: Mutex<CallBudget>
    private let progress = Mutex(Progress())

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

    // MARK: Stalls

    /// Whether the call is *stalled*: all of its lock requests are answered, and its next step is overdue.
    func isStalled(at now: Instant) -> Bool { progress.withLock { $0.requestsUnderWay == 0 && now > $0.nextStepBy } }

    /// Records that the call's task has nothing to do until `instant`.
    func expectNextStep(after instant: Instant) { progress.withLock { $0.nextStepBy = max($0.nextStepBy, instant + Self.timeToResume) } }

    func beginRequest() { progress.withLock { $0.requestsUnderWay += 1 } }

    func endRequest(at now: Instant) {
        expectNextStep(after: now)
        progress.withLock { $0.requestsUnderWay -= 1 }
    }

    // MARK: Races

    /// Begins or ends a *race*, in which the coordinators release every lock of the call but the first that is granted.
    func setRacing(_ isRacing: Bool) {
        progress.withLock { progress in
            progress.isRacing = isRacing
            progress.winner = nil
        }
    }

    /// Whether a granted lease has lost a race. The first lease that this is asked of wins.
    func isSurplus(_ record: LeaseRecord) -> Bool {
        progress.withLock { progress in
            guard progress.isRacing else { return false }
            progress.winner = progress.winner ?? ObjectIdentifier(record)
            return progress.winner != ObjectIdentifier(record)
        }
    }
}
