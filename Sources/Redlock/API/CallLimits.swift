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
    /// When the call stops waiting for other clients to release their locks. If outages (too few nodes can vote)
    /// have a time limit of their own, the time spent in them moves this deadline later.
    private(set) var giveUpAt: Instant
    /// How long the call waits for each outage, in which too few nodes can vote: its `waitingForNodes` setting.
    private let outageLimit: Nanoseconds?
    /// How much longer the call may wait for a quorum of the nodes to come back. Nil if `waitingForNodes` is not
    /// set, in which case that wait uses up the same time limit as the wait for a lock's holder.
    private(set) var outageBudget: Nanoseconds?

    /// Starts the time limits of a call that begins now: for waiting for other holders, and for waiting for nodes
    /// that cannot vote.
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

    /// How much longer the call may wait for other clients to release their locks.
    func waiting(at now: Instant) -> Nanoseconds { max(giveUpAt - now, .zero) }

    /// The `waitingForNodes` to give each lock request of this call. It is zero, so that a request fails at once if
    /// too few nodes can vote and the call can time the outage itself; or nil if the call has no separate limit for
    /// outages.
    var ordinaryWaitingForNodes: Nanoseconds? { outageBudget == nil ? nil : .zero }

    /// Whether `error` says that too few nodes can vote, and the call has some of its `waitingForNodes` left to
    /// wait for them.
    func mayOutlast(_ error: RedlockError) -> Bool {
        error.code == .unreachable && (outageBudget ?? .zero) > .zero
    }

    /// Counts a span of time against the limit for waiting for nodes (`waitingForNodes`), and postpones the
    /// deadline for waiting for holders by as much. Does nothing if `waitingForNodes` is not set.
    mutating func chargeOutage(from start: Instant, to end: Instant) {
        guard let budget = outageBudget else { return }
        let duration = end - start
        giveUpAt = giveUpAt + duration
        outageBudget = max(budget - duration, .zero)
    }

    /// Records that a quorum of the nodes has voted again, so that the call may wait the whole `waitingForNodes` in
    /// the next outage.
    mutating func endOutage() { outageBudget = outageLimit }

    /// Returns a copy of `request` for use as one of the several lock requests of this call: it carries the call's
    /// start time, and the given `waiting` and `waitingForNodes` instead of its own.
    func part(_ request: LockRequest, waiting: Nanoseconds, waitingForNodes: Nanoseconds?) -> LockRequest {
        var request = request
        request.callStartedAt = startedAt
        request.waiting = waiting.duration
        request.options.waitingForNodes = waitingForNodes?.duration
        return request
    }
}
