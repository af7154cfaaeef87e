import RedlockCore

/// The state of one call that acquires several locks, all or none.
///
/// Every call first requests all of its locks at once, which takes one round trip if they are free. If one is refused,
/// the call has to avoid deadlock or livelock:
///
/// **A call that waits** releases the locks that it got, and then waits for each lock in turn. All clients sort the
/// names by their bytes, so no two calls can wait for each other.
///
/// **Calls that do not wait** can tie: A gets `a`, B gets `b`, both release, and neither runs. A call that held some of
/// its locks may be the reason why another call was refused, so it retries instead of giving up. A retry requests one
/// lock alone, the *pivot*, and the others only if the pivot is granted. A call whose pivot is refused has disturbed
/// nobody and gives up; whoever has the pivot either runs or retries. Two pivots alternate:
///
/// * the lock that was refused, which ends the call after one round trip if that lock has a real holder;
/// * the first lock in sort order, which picks one winner among calls for the same locks.
struct LockSetAcquisition {
    /// The most rounds that a call makes to break a tie. The retries also end after two attempt timeouts.
    private static let maximumTieRounds = 12
    /// How many retries of a tie have no backoff: one for each of the two pivots.
    private static let immediateRetries = 2

    /// The result of requesting several locks concurrently.
    private struct Round {
        var granted: [Lease] = []
        /// The first request, in sort order, whose lock has a holder; nil if all locks were granted.
        var refusal: (request: LockRequest, error: RedlockError)?
    }

    private let acquirer: LockAcquirer
    private var runtime: ClientRuntime { acquirer.runtime }
    /// One request for each distinct resource, sorted by the bytes of the names.
    private let requests: [LockRequest]
    private let call: CompositeCall
    /// The leases that the call has so far. `run` releases them if the call fails.
    private var held: [Lease] = []
    /// Whether the call has found a lock held by someone else, for the metrics.
    private var wasRefused = false

    /// Validates the arguments of a call for several locks, and starts measuring its time limits.
    ///
    /// - Parameter waiting: How long the call may wait. A call that does not wait for holders spends this time only
    ///   while the client connects or is overloaded.
    init(
        _ resources: [String], _ mode: LockMode, ttl: Duration?, waiting: Duration?, options: LeaseOptions,
        from acquirer: LockAcquirer
    ) throws(RedlockError) {
        // The first lock must outlast the wait for the last.
        var options = options
        options.extendsItself = true
        var requests: [LockRequest] = []
        for resource in resources.sorted(by: Self.isInLockOrder) {
            let request = try acquirer.request(resource, mode, ttl: ttl, options)
            let isDuplicate = requests.last?.key == request.key
            if !isDuplicate { requests.append(request) }
        }
        guard !requests.isEmpty else {
            throw RedlockError(.invalidConfiguration, "there is no resource to lock; name one or more")
        }
        self.acquirer = acquirer
        self.requests = requests
        call = try CompositeCall(in: acquirer.runtime, waiting: waiting, options: options)
    }

    /// The order in which every client waits for locks: by the UTF-8 bytes of their names.
    private static func isInLockOrder(_ first: String, _ second: String) -> Bool {
        first.utf8.lexicographicallyPrecedes(second.utf8)
    }

    /// Acquires all locks, and returns them as one lease.
    ///
    /// - Throws: `contended` if a lock has a holder, and the other errors of `acquire`. Nothing is held after an error.
    mutating func run(waitsForHolders: Bool) async throws(RedlockError) -> Lease {
        if waitsForHolders {
            for request in requests { try acquirer.nesting.refuseNesting(request) }
        }
        do throws(RedlockError) {
            let lease = try await acquireAndCombine(waitsForHolders: waitsForHolders)
            runtime.recordEnd(of: call.startedAt, wasTaken: wasRefused)
            return lease
        } catch {
            await rollBack(held, awaitingConfirmation: error.code != .unreachable)
            runtime.recordEnd(of: call.startedAt, error, wasTaken: wasRefused || error.code == .contended)
            guard waitsForHolders, let request = requests.first(where: { $0.resource == error.resource }) else {
                throw error
            }
            throw acquirer.nesting.explainNesting(error, request)
        }
    }

    /// Acquires all locks, and combines them into one lease with a common fencing token. If combining them fails
    /// and the call has time left, releases them and starts over.
    private mutating func acquireAndCombine(waitsForHolders: Bool) async throws(RedlockError) -> Lease {
        var failures = 0
        var timeFailing = Nanoseconds.zero
        while true {
            let earlierOutages = call.budget.timeInOutages
            if waitsForHolders {
                try await waitForAll()
            } else {
                try await acquireWithoutWaiting(requests)
            }
            let startedAt = runtime.now
            do throws(RedlockError) {
                return try await combineHeldLeases()
            } catch {
                // One lock can run out while the request for another outlasts an outage, as `waitingForNodes` allows.
                let wasLostInOutage = error.code == .lost && call.budget.timeInOutages > earlierOutages
                let error = wasLostInOutage ? error : outage(behind: error) ?? error
                // The grants of each new try end the outage, so the failures are added up against its limit.
                let outageLimit = error.code == .unreachable ? call.budget.waitingForNodes : nil
                let hasTime = outageLimit.map { timeFailing < $0 } ?? (waitsForHolders && hasTimeToWait)
                guard wasLostInOutage || (error.isRetryable && hasTime), !runtime.mustStopWaiting else { throw error }
                if outageLimit != nil { call.updateBudget { $0.beginOutage(since: startedAt) } }
                await rollBack(held, awaitingConfirmation: false)
                held = []
                failures += 1
                await backOff(failures, roundTrip: .zero, until: call.budget.giveUpAt)
                if outageLimit != nil { timeFailing = timeFailing + (runtime.now - startedAt) }
            }
        }
    }

    /// The outage that has ended a lease before the call could return it; nil if `error` has another reason, or if the
    /// call does not wait for nodes.
    private func outage(behind error: RedlockError) -> RedlockError? {
        guard error.code == .lost, call.budget.waitingForNodes != nil else { return nil }
        guard let lost = held.first(where: { $0.record.loss == .unreachable }) else { return nil }
        return undecidedError(about: lost.resource, "too few nodes answered to keep \(.lockName); `redlock status` shows why")
    }

    // MARK: Waiting for holders

    private var hasTimeToWait: Bool { call.budget.waiting(at: runtime.now) > .zero }

    /// Acquires all locks: at once if they are free, and otherwise one at a time in sort order.
    private mutating func waitForAll() async throws(RedlockError) {
        guard hasTimeToWait else {
            try await acquireWithoutWaiting(requests)
            return
        }
        if try await acquireAllIfFree() { return }
        while held.count < requests.count {
            guard hasTimeToWait else {
                // One round trip for each remaining lock would take the call far beyond its limit.
                try await acquireWithoutWaiting(Array(requests[held.count...]))
                return
            }
            let part = call.part(requests[held.count], waiting: call.budget.waiting(at: runtime.now))
            held.append(try await acquirer.acquire(part))
        }
    }

    /// Requests all locks at once. Returns false, and holds nothing, if the call has to wait for them one at a time.
    private mutating func acquireAllIfFree() async throws(RedlockError) -> Bool {
        do throws(RedlockError) {
            let round = try await requestConcurrently(requests)
            if round.refusal == nil {
                held += round.granted
                return true
            }
            await rollBack(round.granted)
        } catch {
            guard hasTimeToWait, !call.isEnded(by: error) else { throw error }
        }
        return false
    }

    // MARK: Breaking ties

    /// Acquires all `wanted` locks without waiting for a holder. If only some are granted, a concurrent call may
    /// have got the rest, so this releases them and retries a limited number of times.
    private mutating func acquireWithoutWaiting(_ wanted: [LockRequest]) async throws(RedlockError) {
        var round = try await requestConcurrently(wanted)
        let tieEndsAt = min(runtime.now, call.budget.giveUpAt) + runtime.configuration.attemptTimeout * 2
        var retries = 0
        while let refusal = round.refusal {
            // A call that got nothing cannot have caused the refusal of another call.
            guard !round.granted.isEmpty else { throw refusal.error }
            let rollbackStartedAt = runtime.now
            await rollBack(round.granted)

            retries += 1
            let mayRetry = retries == 1 || (retries < Self.maximumTieRounds && runtime.now < tieEndsAt)
            guard mayRetry else { throw undecidedError(about: refusal.request.resource, .tie) }
            if retries > Self.immediateRetries {
                await backOff(retries, roundTrip: runtime.now - rollbackStartedAt, until: tieEndsAt)
            }
            let pivot = retries.isMultiple(of: 2) ? wanted[0] : refusal.request
            round = try await requestPivotFirst(wanted, pivot: pivot)
        }
        held += round.granted
    }

    /// The error for a call that has neither got its locks nor found a holder.
    private func undecidedError(about resource: String?, _ wording: ErrorWording) -> RedlockError {
        RedlockError(.unreachable, about: resource, wording, elapsed: (runtime.now - call.startedAt).duration)
    }

    /// Sleeps for a random time that grows with each retry, so that tied calls do not collide again.
    private func backOff(_ retries: Int, roundTrip: Nanoseconds, until end: Instant) async {
        let schedule = RetrySchedule(base: max(roundTrip, .milliseconds(1)), cap: runtime.configuration.attemptTimeout / 2)
        let delay = schedule.delay(afterFailures: retries, random: runtime.randomNumber()) ?? .zero
        await runtime.sleep(until: min(runtime.now + delay, end))
    }

    /// Requests `pivot` alone, and the other `wanted` locks only if it is granted.
    private mutating func requestPivotFirst(
        _ wanted: [LockRequest], pivot: LockRequest
    ) async throws(RedlockError) -> Round {
        let pivotRound = try await requestConcurrently([pivot])
        guard pivotRound.refusal == nil else { return pivotRound }
        do throws(RedlockError) {
            var round = try await requestConcurrently(wanted.filter { $0.key != pivot.key })
            round.granted += pivotRound.granted
            return round
        } catch {
            // `run` releases everything in `held`.
            held += pivotRound.granted
            throw error
        }
    }

    // MARK: One round of requests

    /// Requests each of the `wanted` locks once, all at the same time. If a request fails for another reason than a
    /// holder, this rolls back the granted locks and throws that error.
    private mutating func requestConcurrently(_ wanted: [LockRequest]) async throws(RedlockError) -> Round {
        let waiting = acquirer.postponementLimit(within: call)
        let parts = wanted.map { call.part($0, waiting: waiting) }
        let results = await results(ofRequesting: parts)
        var round = Round(granted: results.compactMap { try? $0.get() })
        for (request, result) in zip(wanted, results) {
            guard case .failure(let error) = result else { continue }
            guard error.code == .contended else {
                await rollBack(round.granted, awaitingConfirmation: error.code != .unreachable)
                throw error
            }
            if round.refusal == nil { round.refusal = (request: request, error: error) }
        }
        if round.refusal != nil { wasRefused = true }
        return round
    }

    /// Runs each request in a child task, and returns the results in the order of `parts`.
    private func results(ofRequesting parts: [LockRequest]) async -> [Result<Lease, RedlockError>] {
        await withTaskGroup(of: (index: Int, result: Result<Lease, RedlockError>).self) { [acquirer] group in
            for (index, part) in parts.enumerated() {
                group.addTask {
                    do throws(RedlockError) {
                        return (index, .success(try await acquirer.acquireWithoutWaiting(part)))
                    } catch {
                        return (index, .failure(error))
                    }
                }
            }
            let finished = await group.reduce(into: []) { $0.append($1) }
            return finished.sorted { $0.index < $1.index }.map(\.result)
        }
    }

    // MARK: Leases

    /// Releases locks because the call could not get or keep all of them.
    ///
    /// - Parameter awaitingConfirmation: Whether to wait until a quorum has confirmed the release, which cannot
    ///   happen while too few nodes can vote.
    private func rollBack(_ leases: [Lease], awaitingConfirmation: Bool = true) async {
        guard !leases.isEmpty else { return }
        if awaitingConfirmation {
            await Lease(leases).releaseUnused()
        } else {
            for lease in leases { lease.releaseUnusedInBackground() }
        }
    }

    /// Combines the held leases into one with a common fencing token. Throws if one of them has ended meanwhile.
    private func combineHeldLeases() async throws(RedlockError) -> Lease {
        let lease = Lease(held.sorted { Self.isInLockOrder($0.resource, $1.resource) })
        try await lease.agreeOnFencingToken()
        // A part that was told to stop is still valid for a moment, but is never extended again.
        let isKept = held.allSatisfy { $0.record.phase == .held }
        guard isKept, lease.isValid else { throw lease.lossError ?? lease.record.lostError("it ran out during the wait") }
        return lease
    }
}
