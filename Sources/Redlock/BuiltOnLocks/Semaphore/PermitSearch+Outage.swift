import RedlockCore
import Synchronization

/// What a call for a permit does during an outage, if it has a `waitingForNodes` limit.
///
/// The head of the queue waits for a quorum inside a lock request. The other calls sleep, which preserves their order,
/// and follow `Redlock.outage`. Every `unreachable` that a call throws is the error of a real lock request.
extension PermitSearch {
    /// How often a call with a `waitingForNodes` reads `Redlock.outage` while it sleeps behind another call.
    static let outageCheckInterval = Nanoseconds.milliseconds(100)

    /// Whether a quorum has just voted on one of this call's requests, which outweighs any other sign of an outage.
    private var hasJustHeardQuorum: Bool { runtime.now < ignoresOutageUntil }

    var isOutageReported: Bool { !hasJustHeardQuorum && semaphore.isInOutage }

    /// Whether the call must next wait for a quorum.
    var mustWaitOutOutage: Bool {
        let budget = call.budget
        guard budget.waitingForNodes != nil, !runtime.mustStopWaiting, !hasJustHeardQuorum else { return false }
        return budget.outage != nil || semaphore.isInOutage
    }

    /// Performs the next action of a call that waits for a quorum: it sleeps behind older calls, or requests any permit.
    ///
    /// - Returns: the permit, or nil if the call has none yet and must go on.
    mutating func outageStep() async throws(RedlockError) -> Permit? {
        let now = runtime.now
        call.updateBudget { $0.beginOutage(since: now) }
        verificationDeadline = nil
        // `Redlock.outage` misses nodes that fail only for the permits' keys, so only a request can end such an outage.
        guard isOutageReported, now < call.budget.giveUpAt, !queue.isHead(waiter) else {
            // A client that is still connecting knows nothing of other clients yet.
            let isUnchecked = hasTimeToWait && turnstile.order.finding == nil
            return try await request(queue.pickAnyPermit(startingAt: randomSlot()), checkingOrder: isUnchecked)
        }
        await sleepUnlessShuttingDown(until: min(call.budget.giveUpAt, now + Self.outageCheckInterval))
        if !isOutageReported { call.updateBudget { [runtime] in $0.endOutage(at: runtime.now) } }
        return nil
    }
}

extension RedlockSemaphore {
    /// Whether no permit can be requested, because each coordinator that serves one reports an outage.
    ///
    /// `Redlock.outage` is set as soon as one coordinator cannot connect. A call that went by that would suspend its wait
    /// again after each answer that the others get, and so overrun its limit.
    fileprivate var isInOutage: Bool {
        let healthy = runtime.coordinators.count { coordinator in coordinator.outage.withLock { $0 == nil } }
        if healthy == 0 { return true }
        if healthy == runtime.coordinators.count { return false }
        return (0..<permits).allSatisfy { slot in
            guard let key = try? runtime.configuration.key(lockName(of: slot)) else { return false }
            return runtime.coordinator(of: key).outage.withLock { $0 != nil }
        }
    }
}
