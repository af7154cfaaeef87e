import RedlockCore

/// Waiting: how a call that has time to wait gets its turn.
///
/// Only the head of the client's queue waits for the `Turnstile`. That keeps the client's calls in order, and makes the
/// load on the nodes independent of their number.
extension PermitSearch {
    /// The ttl of the turnstile and of reservations. A frozen client's queue entry lasts for 2 s, a lock that is handed to
    /// it for this long, and the next client notices within 0.5 s. Together, that is the 5 s for which it delays others.
    private static let placeholderTTL = Nanoseconds.seconds(2)

    var standing: TurnOrder.Standing { turnstile.order.standing(of: waiter, freePermits: queue.freeCount, at: runtime.now) }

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
        if mayRace, standing != .behindOthers {
            if let claim = queue.claimFreePermit(for: waiter) { return try await request(claim, checkingOrder: standing == .unchecked) }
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
        var request = try placeholderRequest(turnstile.name, waiting: call.budget.waiting(at: runtime.now))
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
    func backOff(after error: RedlockError) async throws(RedlockError) {
        if call.isEnded(by: error) { throw error.naming(semaphore.name) }
        await runtime.sleep(until: runtime.now + min(call.budget.waiting(at: runtime.now), runtime.configuration.retry.base))
    }

    /// The request for the turnstile or for a reservation.
    func placeholderRequest(_ name: String, waiting: Nanoseconds) throws(RedlockError) -> LockRequest {
        // On a very slow network, such a short lease would expire before it is granted.
        let ttl = min(max(Self.placeholderTTL, min(attemptTimeout * 2, queue.lastSurveyDuration * 8)), runtime.configuration.maxTTL)
        var request = try acquirer.request(name, ttl: ttl.duration, LeaseOptions(extendsItself: true, fencing: false))
        request.role = .placeholder
        return call.part(request, waiting: waiting)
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
