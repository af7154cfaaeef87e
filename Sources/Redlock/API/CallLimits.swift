import RedlockCore

/// The time limits of a call that makes several lock requests: for several locks, or for a permit.
///
/// The requests share one `waiting` and one `waitingForNodes`. If the call has a limit for outages, its requests are made with a limit of
/// zero, so that an outage shows as `unreachable`. The call then waits for the nodes with a request of its own, and charges that time here.
struct CallLimits {
    let startedAt: Instant
    /// The end of the wait for other holders. Time that is charged to an outage moves it.
    private(set) var giveUpAt: Instant
    /// The call's `waitingForNodes`: how long each outage may last.
    private let outageLimit: Nanoseconds?
    /// What the present outage has left of `waitingForNodes`; nil if an outage is a part of the wait for other holders.
    private(set) var outageBudget: Nanoseconds?

    /// - Parameter waiting: how long the call waits for other holders; nil for the client's setting.
    init(of redlock: Redlock, waiting: Duration?, options: LeaseOptions) throws(RedlockError) {
        let waitingForNodes = options.waitingForNodes ?? redlock.configuration.settings.waitingForNodes
        if let waitingForNodes, waitingForNodes < .zero {
            throw RedlockError(.invalidConfiguration, "waitingForNodes is \(waitingForNodes); it must be zero or more")
        }
        startedAt = redlock.now
        giveUpAt = startedAt + (try redlock.configuration.waiting(waiting))
        outageLimit = waitingForNodes.map { Nanoseconds($0) }
        outageBudget = outageLimit
    }

    /// How much longer the call may wait for other holders.
    func waiting(at now: Instant) -> Nanoseconds { max(giveUpAt - now, .zero) }

    /// The `waitingForNodes` of an ordinary request, which reports an outage instead of waiting for its end.
    var reportingOutages: Nanoseconds? { outageBudget == nil ? nil : .zero }

    /// Whether a request has failed because of an outage for whose end the call may still wait.
    func mayOutlast(_ error: RedlockError) -> Bool { error.code == .unreachable && outageBudget ?? .zero > .zero }

    /// Counts a span as outage, during which the wait for other holders stands still.
    mutating func chargeOutage(from start: Instant, to end: Instant) {
        guard let budget = outageBudget else { return }
        giveUpAt = giveUpAt + (end - start)
        outageBudget = max(budget - (end - start), .zero)
    }

    /// Records that a quorum has voted again, so that the next outage gets the whole limit.
    mutating func endOutage() { outageBudget = outageLimit }

    /// Makes `request` a part of this call, with these limits instead of its own.
    func part(_ request: LockRequest, waiting: Nanoseconds, waitingForNodes: Nanoseconds?) -> LockRequest {
        var request = request
        request.callStartedAt = startedAt
        request.waiting = waiting.duration
        request.options.waitingForNodes = waitingForNodes?.duration
        return request
    }
}
