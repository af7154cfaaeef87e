import RedlockCore

/// What a call for a semaphore permit does while too few nodes can vote, if it has a `waitingForNodes` limit
/// for that case.
///
/// The call does not track the health of nodes. It reads `Redlock.outage`, and every `unreachable` that it
/// throws is the error of a real lock request.
extension PermitSearch {
    /// How often a call with a `waitingForNodes` reads `Redlock.outage` while it sleeps behind another call.
    static let outageCheckInterval = Nanoseconds.milliseconds(100)

    /// Whether `Redlock.outage` says that too few nodes can vote, and no quorum has just voted on one of this
    /// call's requests.
    var isOutageReported: Bool { redlock.now >= ignoresReportedOutageUntil && redlock.outage != nil }

    /// Whether the semaphore call must next wait for a quorum of nodes to return. That time counts against its
    /// `waitingForNodes` limit instead of `waiting`.
    var mustWaitOutOutage: Bool {
        limits.outageBudget != nil && !redlock.mustStopWaiting && (lastRequestMetOutage || isOutageReported)
    }

    /// Makes a semaphore call wait for a quorum of nodes to return, and counts that time against its
    /// `waitingForNodes` limit.
    ///
    /// The head of the client's queue waits inside a lock request while the other calls sleep, which preserves
    /// their order.
    ///
    /// - Returns: the permit, or nil if the call has none yet and must go on.
    mutating func outageStep() async throws(RedlockError) -> Permit? {
        let startedAt = redlock.now
        let budget = limits.outageBudget ?? .zero
        defer {
            limits.chargeOutage(from: startedAt, to: redlock.now)
            verificationDeadline = nil
        }
        if budget > .zero, !lastRequestMetOutage, !queue.isHead(waiter) {
            await sleepUnlessShuttingDown(until: startedAt + min(budget, Self.outageCheckInterval))
            return nil
        }
        lastRequestMetOutage = false
        return try await request(queue.claimAnyPermit(startingAt: randomSlot()), waitingForNodes: budget)
    }

    /// Prepares a retry after a lock request has failed, or rethrows `error` if the call's limits allow none.
    mutating func recover(from error: RedlockError) throws(RedlockError) {
        if error.code == .unreachable, limits.outageBudget != nil {
            guard limits.mayOutlast(error), !redlock.mustStopWaiting else { throw error }
            lastRequestMetOutage = true
        } else {
            guard error.isRetryable, hasTimeToWait, !redlock.mustStopWaiting else { throw error }
            // Skip the race for free permits and wait at the nodes, where retries have a backoff.
            refusals = Self.maxConsecutiveRefusals
        }
    }
}
