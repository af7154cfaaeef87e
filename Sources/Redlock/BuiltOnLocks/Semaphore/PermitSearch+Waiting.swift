import RedlockCore

/// Waiting: how a call that has time to wait gets its turn.
///
/// Only the head of the client's queue waits for the `Turnstile`. That keeps the client's calls in order, and makes the
/// load on the nodes independent of their number.
extension PermitSearch {
    /// Only a new survey shows spare permits. A client that takes its own permit back again and again is never refused, and so
    /// would not learn that the others have been taken.
    var standing: TurnOrder.Standing {
        let freePermits = queue.hasSurvey(since: waiter.joinedAt) ? queue.freeCount : 0
        return turnstile.order.standing(of: waiter, freePermits: freePermits, at: runtime.now)
    }

    /// Whether other clients wait, and a survey from before this call has found spare permits.
    private var mayFindSparePermit: Bool {
        let order = turnstile.order
        guard order.finding == .othersWait, order.isSpare(oneOf: queue.freeCount) else { return false }
        return !isOutageReported && !queue.hasSurvey(since: waiter.joinedAt)
    }

    /// Performs a waiting call's next action: it requests a free permit, sleeps behind older calls, surveys, waits for
    /// the turnstile, or looks for a permit.
    ///
    /// - Returns: the permit, or nil if the call has none yet and must go on.
    mutating func waitingStep() async throws(RedlockError) -> Permit? {
        guard queue.isHead(waiter) else {
            await sleepBehindOlderCalls()
            return nil
        }
        let standing = standing
        if mayRace, standing != .mayTake, mayFindSparePermit {
            await surveyOrAwaitSurvey()
            return nil
        }
        if mayRace, standing != .behindOthers {
            if let pick = queue.pickFreePermit(for: waiter) { return try await request(pick, checkingOrder: standing == .unchecked) }
            // A call that has waited behind another one relies on that call's surveys.
            if surveyCutoff == nil { surveyCutoff = hasWaited && queue.wasLastSurveyAnswered ? .min : queue.advanceClock() }
            if needsSurvey {
                await surveyOrAwaitSurvey()
                return nil
            }
        }
        do throws(RedlockError) {
            switch turnstile.order.step(of: waiter, isOldest: queue.isOldest(waiter), at: runtime.now) {
            case .sleep: await sleepBehindOlderCalls()
            case .check: await turnstile.beginCheck().value
            case .enqueue: try await waitForTurnstile()
            case .look: return try await look()
            }
        } catch {
            // During a graceful shutdown, the call still takes a free permit, so it goes on to the verifying step.
            if error.code == .cancelled, runtime.mustStopWaiting { return nil }
            try recover(from: error)
        }
        return nil
    }

    /// Sleeps until the queue wakes this call, its deadline passes, or an outage check is due.
    private mutating func sleepBehindOlderCalls() async {
        beginWaiting()
        let waiting = call.budget.waiting(at: runtime.now)
        let checksForOutage = call.budget.waitingForNodes != nil
        await sleepUnlessShuttingDown(until: runtime.now + (checksForOutage ? min(waiting, Self.outageCheckInterval) : waiting))
    }

    /// Waits until the call holds the turnstile, or its time is over.
    private mutating func waitForTurnstile() async throws(RedlockError) {
        beginWaiting()
        var request = try turnstileRequest()
        let (isAllowed, previous) = turnstile.beginWaiting()
        guard isAllowed else { return }
        request.followUp = previous.map { .release($0.record) }
        var lease: Lease?
        defer {
            if previous?.record.phase != .released { previous?.releaseUnusedInBackground() }
            turnstile.endWaiting(of: waiter, with: lease)
            queue.wakeHead()
        }
        do {
            lease = try await acquirer.acquire(request)
        } catch {
            try await backOff(after: error)
        }
        // The calls ahead have probably taken the permits that seemed free.
        queue.forgetFreePermits()
        surveyCutoff = queue.advanceClock()
        lookingSince = nil
    }

    /// Rethrows the error of a request that has waited, if it ends the call. Otherwise sleeps briefly, because a request
    /// that has no time for a backoff of its own can fail at once.
    private func backOff(after error: RedlockError) async throws(RedlockError) {
        if call.isEnded(by: error) { throw error.naming(semaphore.name) }
        await runtime.sleep(until: runtime.now + min(call.budget.waiting(at: runtime.now), runtime.configuration.retry.base))
    }

    /// The request for the turnstile. That is a reservation for its whole life, so a frozen or stalled holder soon loses it.
    private func turnstileRequest() throws(RedlockError) -> LockRequest {
        // On a very slow network, such a short lease would expire before it is granted.
        let ttlForNetwork = min(attemptTimeout * 2, queue.lastSurveyDuration * 8)
        let ttl = min(max(HandoverPolicy.reservationTTL, ttlForNetwork), runtime.configuration.maxTTL)
        var request = try acquirer.request(turnstile.name, ttl: ttl.duration, LeaseOptions(extendsItself: true, fencing: false))
        request.role = .turnstile
        request.isProvisional = true
        return call.part(request, waiting: call.budget.waiting(at: runtime.now))
    }
}

extension RedlockSemaphore {
    /// Lets the next call have the turnstile while this turn's request is in flight, which saves each turn a round trip.
    func endTurn() {
        turnstile.endTurn()
        turnstile.releaseIfUnwanted(by: queue)
        queue.wakeHead()
    }
}
