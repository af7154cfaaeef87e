import RedlockCore

/// The time limits of a call that makes several lock requests: a call for several locks, or for a semaphore's permit.
///
/// The limits apply to the call, not to each request. `waiting` limits the total wait for holders. `waitingForNodes`,
/// if set, limits each outage, and the time of an outage then does not count as waiting. `LeaseMachine+Outage.swift`
/// does the same for a single lock.
///
/// To keep that account, the call has to see every outage. So its ordinary requests have a `waitingForNodes` of zero,
/// and throw `unreachable` instead of waiting. The call then waits for the nodes with a separate request, and charges
/// that time here.
///
/// For example, with `waiting` 10 s and `waitingForNodes` 3 s, an outage of 2 s moves `giveUpAt` to 12 s after the
/// start. A second outage may again last 3 s.
struct CallLimits {
    let startedAt: Instant
    /// The end of the wait for holders. Time that is charged to an outage moves it later.
    private(set) var giveUpAt: Instant
    /// The call's `waitingForNodes`: how long each outage may last.
    private let outageLimit: Nanoseconds?
    /// How much longer the call may wait for the current outage to end; nil if the call has no `waitingForNodes`, so
    /// that outages count as waiting for holders.
    private(set) var outageBudget: Nanoseconds?

    /// Starts the limits of a call that begins now.
    ///
    /// - Parameter waiting: How long the call waits for holders; nil for the client's setting.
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

    /// How much longer the call may wait for holders.
    func waiting(at now: Instant) -> Nanoseconds { max(giveUpAt - now, .zero) }

    /// The `waitingForNodes` for the call's ordinary requests: zero, so that they report an outage at once, or nil if
    /// the call has no limit for outages.
    var reportingOutages: Nanoseconds? { outageBudget == nil ? nil : .zero }

    /// Whether `error` reports an outage, and the call has budget left to wait for its end.
    func mayOutlast(_ error: RedlockError) -> Bool {
        error.code == .unreachable && (outageBudget ?? .zero) > .zero
    }

    /// Charges a span of time to the current outage instead of the wait for holders. Does nothing if the call has no
    /// limit for outages.
    mutating func chargeOutage(from start: Instant, to end: Instant) {
        guard let budget = outageBudget else { return }
        let duration = end - start
        giveUpAt = giveUpAt + duration
        outageBudget = max(budget - duration, .zero)
    }

    /// Records that a quorum has voted again, so that the next outage gets the whole limit.
    mutating func endOutage() { outageBudget = outageLimit }

    /// Returns `request` marked as one of this call's requests, with the given limits in place of its own.
    func part(_ request: LockRequest, waiting: Nanoseconds, waitingForNodes: Nanoseconds?) -> LockRequest {
        var request = request
        request.callStartedAt = startedAt
        request.waiting = waiting.duration
        request.options.waitingForNodes = waitingForNodes?.duration
        return request
    }
}
