import RedlockCore

/// Verifying: a call that does not wait for a holder, or no longer does, takes a free permit or proves that there is
/// none.
///
/// A permit is *verified* as taken if, since the call began, this client has held it, a request for it was refused, or
/// a survey found it taken. The call surveys first, and then requests each permit that is still unverified. For
/// example, one of three nodes is down, and only one of the other two has a permit's key. The permit may have a holder,
/// or its release may be in flight, and only a lock request can decide that.
///
/// While other clients wait, the call gives them a moment to take a free permit. It takes what they leave, because they
/// may be frozen, and "all permits are taken" must be true.
extension PermitSearch {
    /// How long a free permit is left to other clients, which is longer than the time between their surveys.
    private static let longestYield = Nanoseconds.milliseconds(250)

    /// Performs a verifying call's next action: it requests a permit, surveys, or waits for other calls' requests.
    ///
    /// - Returns: the permit, or nil if the call has none yet and must go on.
    /// - Throws: `contended` once every permit is known to have had a holder since the call began.
    mutating func verifyingStep() async throws(RedlockError) -> Permit? {
        let deadline = verificationDeadline ?? beginVerifying()
        let isOverdue = runtime.now >= deadline
        let start = deadline - attemptTimeout
        let yielding = start..<start + min(Self.longestYield, attemptTimeout / 2)
        let keepsOrder = runtime.now < yielding.upperBound && !turnstile.order.isHeld
        let standing = keepsOrder ? standing : .mayTake
        if queue.isVerifiedFull(for: waiter, isBehindOthers: standing == .behindOthers) {
            // The evidence may predate an outage. A lock request then decides between `contended` and `unreachable`.
            guard isOutageReported else { throw allTakenError }
            return try await request(queue.pickAnyPermit(startingAt: randomSlot()))
        }
        // On a slow network, even a few more requests in sequence would take the call far beyond its limit.
        let refusalLimit = runtime.now >= deadline + attemptTimeout ? 1 : Self.maxConsecutiveRefusals
        if isOverdue, refusals >= refusalLimit { return try await requestAllUnverified() }
        if standing == .behindOthers, !isOutageReported {
            await yieldToOthers(during: yielding)
            return nil
        }
        // A head that waits for the turnstile chooses no permit.
        if let pick = queue.pickFreePermit(for: waiter, outOfTurn: isOverdue || turnstile.order.isEnqueued) {
            return try await verify(pick, checkingOrder: standing == .unchecked)
        }
        if queue.hasFreePermit {
            // Older calls choose first.
            await sleep(until: deadline)
        } else if needsSurvey {
            await surveyOrAwaitSurvey()
        } else if isOverdue, refusals > 0 {
            return try await requestAllUnverified()
        } else if let pick = queue.pickUnverifiedPermit(for: waiter, startingAt: randomSlot(), evenIfPicked: isOverdue) {
            return try await verify(pick)
        } else {
            // Other calls of this client are requesting the remaining permits.
            await sleep(until: deadline)
        }
        return nil
    }

    /// Waits for the next survey, which may show that the free permits have gone to older calls.
    private mutating func yieldToOthers(during time: Range<Instant>) async {
        if !needsSurvey {
            let nextSurveyAt = min(timeOfNextSurvey(lookingSince: time.lowerBound), time.upperBound)
            surveyCutoff = queue.advanceClock()
            while runtime.now < nextSurveyAt, needsSurvey, !Task.isCancelled, !isShutDown { await sleep(until: nextSurveyAt) }
        }
        if needsSurvey { await surveyOrAwaitSurvey() }
    }

    /// Requests the picked permit. If its votes stay tied, the call ends with another permit or with that error.
    private mutating func verify(_ pick: PermitQueue.Pick, checkingOrder: Bool = false) async throws(RedlockError) -> Permit? {
        do {
            return try await request(pick, checkingOrder: checkingOrder)
        } catch  where error.cause == .tie {
            let others = queue.unverifiedSlots(for: waiter).filter { $0 != pick.slot }
            guard let permit = try await requestConcurrently(others) else { throw error }
            return permit
        }
    }

    private func requestConcurrently(_ slots: [Int]) async throws(RedlockError) -> Permit? {
        var branches: [Branch] = []
        for slot in slots {
            branches.append { [self] in await attemptAsBranch(slot) }
        }
        return try await race(branches).map(track)
    }

    /// Begins verifying, and returns the `verificationDeadline`.
    private mutating func beginVerifying() -> Instant {
        queue.beginVerifying(waiter)
        // Overtime in the turnstile's queue must not use up the time for which a free permit is left to others.
        let latestStart = call.budget.giveUpAt + attemptTimeout / 2
        let deadline = min(runtime.now, latestStart) + attemptTimeout
        verificationDeadline = deadline
        surveyCutoff = waiter.joinedAt
        resumeRacing()
        return deadline
    }

    /// Requests all unverified permits concurrently, because in sequence each might take a whole attempt timeout.
    private mutating func requestAllUnverified() async throws(RedlockError) -> Permit? {
        do throws(RedlockError) {
            if let permit = try await requestConcurrently(queue.unverifiedSlots(for: waiter)) { return permit }
        } catch {
            try recover(from: error)
            return nil
        }
        throw allTakenError
    }
}
