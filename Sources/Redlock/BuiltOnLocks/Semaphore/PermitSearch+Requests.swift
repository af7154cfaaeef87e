import RedlockCore

/// The surveys and lock requests that all steps of a search use.
extension PermitSearch {
    // MARK: Surveys

    /// Whether the last survey is too old for this call. False during an outage, when no quorum would answer.
    var needsSurvey: Bool { !isOutageReported && !queue.hasSurvey(since: surveyCutoff ?? waiter.joinedAt) }

    /// Makes a survey, or waits for the one in flight.
    func surveyOrAwaitSurvey() async {
        let didSurvey = await semaphore.survey()
        if !didSurvey { await sleep(until: runtime.now + attemptTimeout) }
    }

    // MARK: Single requests

    /// Requests the picked permit once, and records the result in the `PermitQueue`.
    ///
    /// - Parameter checkingOrder: whether to check the turnstile meanwhile, and give the permit back if others wait.
    /// - Returns: the permit, or nil if it is taken or the call should retry.
    mutating func request(_ pick: PermitQueue.Pick, checkingOrder: Bool = false) async throws(RedlockError) -> Permit? {
        let check = checkingOrder ? turnstile.beginCheck() : nil
        // The next turn must not begin before this request is on its way, or it could take the same permit first.
        let followUp: LockRequest.FollowUp? = endsTurnEarly ? .notify(semaphore.endTurn) : nil
        do throws(RedlockError) {
            if let permit = try await attempt(pick.slot, followUp: followUp) { return await keep(permit, after: check) }
        } catch {
            queue.recordNotGranted(pick, to: waiter, wasRefused: false)
            try recover(from: error)
            return nil
        }
        queue.recordNotGranted(pick, to: waiter, wasRefused: true)
        refusals += 1
        surveyCutoff = queue.advanceClock()
        ignoresOutageUntil = runtime.now + attemptTimeout
        return nil
    }

    /// Tries once to acquire the lock of a permit. Returns nil if the permit is taken.
    private func attempt(_ slot: Int, followUp: LockRequest.FollowUp? = nil) async throws(RedlockError) -> Permit? {
        do {
            var part = call.part(try lockRequest(for: slot), waiting: acquirer.postponementLimit(within: call))
            part.followUp = followUp
            return try await acquirer.tryAcquire(part).map { Permit(slot: slot, lease: $0) }
        } catch {
            throw error.naming(semaphore.name)
        }
    }

    /// Returns a granted permit, or gives it back if `check` finds that other clients wait, or outlasts its lease.
    mutating func keep(_ permit: Permit, after check: Task<Void, Never>?) async -> Permit? {
        guard let check else { return track(permit) }
        await check.value
        // A request waits for a new client's connections, and a check does not.
        if turnstile.order.finding == nil { await turnstile.beginCheck().value }
        let isUsable = permit.lease.record.phase == .held && permit.lease.isValid
        if isUsable, turnstile.order.finding != .othersWait { return track(permit) }
        permit.lease.releaseUnusedInBackground()
        queue.recordNotGranted(queue.pick(permit.slot, for: waiter), to: waiter, wasRefused: false)
        surveyCutoff = queue.advanceClock()
        ignoresOutageUntil = runtime.now + attemptTimeout
        return nil
    }

    /// Records in the client's queue that `permit` is held, and arranges to record the end of its lease.
    func track(_ permit: Permit) -> Permit {
        queue.recordGranted(permit.slot)
        permit.lease.record.whenOver { [queue, slot = permit.slot] _ in queue.recordLeaseEnded(slot) }
        return permit
    }

    // MARK: Concurrent requests

    /// One of several concurrent ways for a call to get a permit.
    typealias Branch = @Sendable () async -> BranchResult

    /// How a `Branch` has ended.
    enum BranchResult {
        case granted(Permit)
        /// No permit. The other branches go on.
        case refused
        /// No permit. The other branches are cancelled.
        case stop
        case failed(RedlockError)
    }

    /// Makes one `attempt` as a branch.
    func attemptAsBranch(_ slot: Int) async -> BranchResult {
        do {
            guard let permit = try await attempt(slot) else { return .refused }
            return .granted(permit)
        } catch {
            return .failed(error)
        }
    }

    /// Runs `branches` concurrently, and cancels the rest as soon as one gets a permit, returns `stop` or fails.
    ///
    /// - Returns: the first permit that was granted, which the caller must `track`, or nil. The coordinators release any others.
    func race(_ branches: [Branch]) async throws(RedlockError) -> Permit? {
        var winner: Permit?
        var failure: RedlockError?
        call.setRacing(true)
        defer { call.setRacing(false) }
        await withTaskGroup(of: BranchResult.self) { group in
            for branch in branches { group.addTask { await branch() } }
            for await result in group {
                switch result {
                case .refused:
                    continue
                case .stop:
                    break
                case .granted(let permit):
                    if !call.isSurplus(permit.lease.record) { winner = permit }
                case .failed(let error):
                    // After `cancelAll`, an error only reports that cancellation.
                    if !group.isCancelled { failure = error }
                    // A tie concerns only its own permit.
                    if error.cause == .tie { continue }
                }
                group.cancelAll()
            }
        }
        if let winner { return winner }
        if Task.isCancelled { throw error(.cancelled) }
        if let failure { throw failure }
        return nil
    }

    // MARK: Slots

    /// Draws a random permit number, so that different clients begin with different permits.
    func randomSlot() -> Int { Int(runtime.randomNumber() % UInt64(semaphore.permits)) }

    func lockRequest(for slot: Int) throws(RedlockError) -> LockRequest {
        var request = try acquirer.request(semaphore.lockName(of: slot), ttl: ttl, options)
        request.role = .permit
        return request
    }
}
