import RedlockCore

/// Waiting: what a call does while it has time to wait for a holder.
///
/// Only the client's oldest call enqueues at the nodes. That keeps the client's calls in order, and makes the
/// load on the nodes independent of their number.
extension PermitSearch {
    /// How many permits' wait queues a client joins at once. Each entry costs the nodes a few commands per second.
    private static let nodeQueuesAtOnce = 2
    /// How long a client stays in the same permits' wait queues before it chooses others.
    private static let nodeQueueTimeout = Nanoseconds.seconds(2)
    private static let shortestSurveyInterval = Nanoseconds.milliseconds(10)
    private static let longestSurveyInterval = Nanoseconds.milliseconds(500)

    /// Performs a waiting call's next action: it requests a free permit, sleeps behind older calls, surveys, or waits
    /// at the nodes.
    ///
    /// - Returns: the permit, or nil if the call has none yet and must go on.
    mutating func waitingStep() async throws(RedlockError) -> Permit? {
        let mayRace = refusals < Self.maxConsecutiveRefusals
        if mayRace, let claim = queue.claimFreePermit(for: waiter) { return try await request(claim) }
        guard queue.isHead(waiter) else {
            await waitForTurn()
            return nil
        }
        // A call that has waited behind another one relies on that call's surveys.
        if surveyCutoff == nil { surveyCutoff = hasWaited ? .min : queue.advanceClock() }
        if mayRace, needsSurvey {
            await surveyOrAwaitSurvey()
            return nil
        }
        // An older call whose request is in flight may yet be refused. It would then enqueue behind this one.
        guard queue.isOldest(waiter) else {
            await waitForTurn()
            return nil
        }
        hasWaited = true
        refusals = 0
        do throws(RedlockError) {
            return try await waitAtNodes(until: runtime.now + min(call.budget.waiting(at: runtime.now), Self.nodeQueueTimeout))
        } catch {
            // During a graceful shutdown, the call still takes a free permit, so it goes on to the verifying step.
            if error.code == .cancelled, runtime.mustStopWaiting { return nil }
            try recover(from: error)
            return nil
        }
    }

    /// Sleeps behind older calls until the queue wakes this one, its deadline passes, or an outage check is due.
    private mutating func waitForTurn() async {
        hasWaited = true
        let waiting = call.budget.waiting(at: runtime.now)
        let checksForOutage = call.budget.waitingForNodes != nil
        await sleepUnlessShuttingDown(until: runtime.now + (checksForOutage ? min(waiting, Self.outageCheckInterval) : waiting))
    }

    /// Joins the nodes' wait queues for a few permits, and meanwhile watches for any other permit to become free.
    ///
    /// - Returns: the first permit that is granted, or nil if the wait ended without one.
    private func waitAtNodes(until deadline: Instant) async throws(RedlockError) -> Permit? {
        let waiting = max(deadline - runtime.now, .zero)
        let slots = queue.slotsToWaitFor(count: Self.nodeQueuesAtOnce, startingAt: randomSlot())
        var branches: [Branch] = []
        for slot in slots {
            branches.append { await waitInNodeQueue(for: slot, waiting: waiting) }
        }
        branches.append { await watchForFreePermit(until: deadline, hasQueueEntries: !slots.isEmpty) }
        return try await race(branches)
    }

    /// Waits for the lock of one permit, as `Redlock.acquire` does for any lock.
    private func waitInNodeQueue(for slot: Int, waiting: Nanoseconds) async -> BranchResult {
        do throws(RedlockError) {
            let part = call.part(try lockRequest(for: slot), waiting: waiting)
            return .granted(Permit(slot: slot, lease: try await acquirer.acquire(part)))
        } catch {
            // An enclosing call holds this permit, but another permit may become free.
            if error.code == .nested { return .refused }
            guard call.isEnded(by: error) else { return .refused }
            return .failed(error.naming(semaphore.name))
        }
    }

    /// Surveys periodically, and reacts when that, or a release by this client, shows a free permit.
    ///
    /// - Parameter hasQueueEntries: whether the call is in a wait queue at the nodes. If so, the free permit is
    ///   requested here, while the call stays in those queues: under contention, the nodes have usually handed it
    ///   to another client, and leaving the queues would cost the call its positions. If not, the result is `stop`,
    ///   and the call requests the permit next.
    private func watchForFreePermit(until deadline: Instant, hasQueueEntries: Bool) async -> BranchResult {
        var mustStop: Bool {
            runtime.now >= deadline || Task.isCancelled || queue.isClosed || mustWaitOutOutage || runtime.mustStopWaiting
        }
        var lastSurveyAt = queue.lastSurveyEndedAt ?? runtime.now
        while !mustStop {
            if queue.hasFreePermit {
                guard hasQueueEntries, let claim = queue.claimFreePermitKeepingHead() else { return .stop }
                let result = await attemptAsBranch(claim.slot)
                guard case .refused = result else {
                    queue.withdraw(claim)
                    // A tie would not end the race, which would go on without a watcher.
                    if case .failed(let error) = result, error.cause == .tie { return .stop }
                    return result
                }
                queue.recordNotGranted(claim, to: waiter, wasRefused: true)
                continue
            }
            let nextSurveyAt = timeOfSurvey(after: lastSurveyAt)
            if runtime.now < nextSurveyAt {
                await sleepUnlessShuttingDown(until: min(nextSurveyAt, deadline))
            } else {
                await semaphore.survey()
                lastSurveyAt = runtime.now
            }
        }
        return .stop
    }

    /// When a waiting call surveys next. The interval backs off: it is a quarter of the time for which no permit has
    /// been free.
    private func timeOfSurvey(after lastSurveyAt: Instant) -> Instant {
        let fullFor = lastSurveyAt - (queue.fullSince ?? lastSurveyAt)
        return lastSurveyAt + min(max(fullFor / 4, Self.shortestSurveyInterval), Self.longestSurveyInterval)
    }
}
