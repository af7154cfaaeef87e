import RedlockCore

/// Looking: how the call whose turn it is finds the next permit that is released.
///
/// Surveys find any free permit. But a permit is never free while clients that ignore the turnstile queue for it, so the
/// call also joins the permits' own wait queues, a few at a time.
extension PermitSearch {
    /// How many permits' wait queues the turnstile's holder is in. Each entry costs the nodes a few commands per second.
    private static let queuesOfTurnHolder = 4
    /// How many wait queues a call is in if there is no turnstile, so that every client looks.
    private static let queuesWithoutTurnstile = 2
    /// How long a call stays in the same wait queues before it moves on to the next permits.
    private static let nodeQueueTimeout = Nanoseconds.seconds(2)
    /// How long a call only surveys. On a busy semaphore, that costs less than queue entries.
    private static let queueingDelay = Nanoseconds.milliseconds(10)
    private static let shortestSurveyInterval = Nanoseconds(250_000)
    private static let longestSurveyInterval = Nanoseconds.milliseconds(200)

    /// Whether the call passes the turnstile on without waiting for the answer to its request. A refusal then costs it a
    /// place, so it does that only while permits come so quickly that the turnstile limits their use.
    var endsTurnEarly: Bool {
        let order = turnstile.order
        guard order.isHeld, order.finding == .othersWait, refusals == 0, !isBackingOff else { return false }
        return lookingSince.map { runtime.now < $0 + Self.queueingDelay } ?? true
    }

    /// Waits until a permit is handed over or seems free, but for at most `nodeQueueTimeout`.
    ///
    /// - Returns: the permit, or nil if the call has none yet and must go on.
    mutating func look() async throws(RedlockError) -> Permit? {
        beginWaiting()
        let order = turnstile.order
        let now = runtime.now
        let since = lookingSince ?? now
        lookingSince = since
        let deadline = now + min(call.budget.waiting(at: now), Self.nodeQueueTimeout)
        if order.isHeld { turnstile.continueTurn(of: waiter, until: deadline) }
        if order.isUsable, mayRace, now < since + Self.queueingDelay {
            await watch(since: since, until: min(deadline, since + Self.queueingDelay), order)
            return nil
        }

        let count = order.isUsable ? Self.queuesOfTurnHolder : Self.queuesWithoutTurnstile
        var branches: [Branch] = []
        for slot in queue.nextSlotsToWaitFor(count: count, firstAt: randomSlot()) {
            branches.append { [self] in await waitInNodeQueue(for: slot, waiting: deadline - now) }
        }
        branches.append { [self] in await requestFreePermits(since: since, until: deadline, order) }
        resumeRacing()
        do {
            guard let granted = try await race(branches) else { return nil }
            return await keep(granted, after: order.finding == nil ? turnstile.beginCheck() : nil)
        } catch {
            turnstile.stepAside()
            throw error
        }
    }

    /// Waits for the lock of one permit, as `Redlock.acquire` does for any lock.
    private func waitInNodeQueue(for slot: Int, waiting: Nanoseconds) async -> BranchResult {
        do throws(RedlockError) {
            let request = call.part(try lockRequest(for: slot), waiting: waiting)
            return .granted(Permit(slot: slot, lease: try await acquirer.acquire(request)))
        } catch {
            // An enclosing call holds this permit, but another permit may become free.
            if error.code == .nested { return .refused }
            if call.isEnded(by: error) { return .failed(error.naming(semaphore.name)) }
            if error.code != .contended, error.cause != .tie { turnstile.stepAside() }
            return .refused
        }
    }

    /// Requests each permit that seems free, while the call stays in its wait queues. The nodes may have handed that permit
    /// to a client that ignores the turnstile, and the call would miss a handover if it left the queues.
    private func requestFreePermits(since: Instant, until deadline: Instant, _ order: TurnOrder) async -> BranchResult {
        while await watch(since: since, until: deadline, order), let pick = queue.pickFreePermitKeepingHead() {
            let result = await attemptAsBranch(pick.slot)
            guard case .refused = result else {
                queue.withdraw(pick)
                // A tie would not end the race, which would go on without surveys.
                if case .failed(let error) = result, error.cause == .tie { return .stop }
                return result
            }
            queue.recordNotGranted(pick, to: waiter, wasRefused: true)
        }
        return .stop
    }

    /// Surveys periodically, until that or a release by this client shows a free permit, or `order` is out of date.
    ///
    /// - Returns: whether a permit seems free.
    @discardableResult
    private func watch(since: Instant, until deadline: Instant, _ order: TurnOrder) async -> Bool {
        var mustStop: Bool {
            runtime.now >= deadline || Task.isCancelled || isShutDown || mustWaitOutOutage || runtime.mustStopWaiting
        }
        // After failed requests, the queue entries get time to succeed, and their retries have a backoff.
        let backoffEnd = mayRace ? runtime.now : runtime.now + attemptTimeout / 2
        var nextSurveyAt = max(timeOfNextSurvey(lookingSince: since), backoffEnd)
        while !mustStop {
            let current = turnstile.order
            guard current.isUsable == order.isUsable, current.isHeld == order.isHeld else { return false }
            if queue.hasFreePermit, runtime.now >= backoffEnd { return true }
            if queue.hasAllPermits { nextSurveyAt = runtime.now + Self.longestSurveyInterval }
            if runtime.now < nextSurveyAt {
                await sleepUnlessShuttingDown(until: min(nextSurveyAt, deadline))
            } else {
                await semaphore.survey()
                nextSurveyAt = timeOfNextSurvey(lookingSince: since)
            }
        }
        return false
    }

    /// When a call surveys next. The interval backs off: it is a quarter of the time for which the call has looked.
    func timeOfNextSurvey(lookingSince since: Instant) -> Instant {
        let now = runtime.now
        return now + min(max((now - since) / 4, Self.shortestSurveyInterval), Self.longestSurveyInterval)
    }
}
