import RedlockCore

/// The state of one call that acquires several locks, all or none.
///
/// Every call first requests all of its locks at once, which takes one round trip if they are free. If one is refused,
/// the call has to avoid deadlock or livelock:
///
/// **A call that waits** keeps the locks before the refused one, releases those after it, and waits for it. Then it
/// requests the rest together, with any that it has lost meanwhile. All clients sort the names by their bytes, and none
/// waits for a lock while it has a later one, so no two calls can wait for each other.
///
/// **Calls that do not wait** can tie: A gets `a`, B gets `b`, both release, and neither runs. A call that held some of
/// its locks may be the reason why another call was refused, so it retries instead of giving up. A retry requests one
/// lock alone, the *pivot*, and the others only if the pivot is granted. A call whose pivot is refused has disturbed
/// nobody and gives up; whoever has the pivot runs, retries or reports a tie. Two pivots alternate:
///
/// * the lock that was refused, which ends the call after one round trip if that lock has a real holder;
/// * the first lock in sort order, which picks one winner among calls for the same locks.
///
/// The first retry alone does not separate A and B: A gets `b`, B gets `a`, and each is refused its other lock. So the
/// second retry has more time than later ones, which matters where a round is slow, as between regions.
struct LockSetAcquisition {
    /// The most locks of one call. Each costs a kilobyte, and an extension in every third of its ttl.
    private static let maximumLocks = 100_000
    /// How many requests at once are no burden for a node.
    private static let smallBatch = 64
    /// The most rounds that a call makes to break a tie. Retries after the second also end after two attempt timeouts.
    private static let maximumTieRounds = 12
    /// How many retries of a tie have no backoff: one for each of the two pivots.
    private static let immediateRetries = 2

    /// A lock that was not granted.
    private struct Refusal {
        /// The lock's position in `requests`.
        let index: Int
        let error: RedlockError
    }

    private let acquirer: LockAcquirer
    private var runtime: ClientRuntime { acquirer.runtime }
    /// One request for each distinct resource, sorted by the bytes of the names.
    private let requests: [LockRequest]
    private let call: CompositeCall
    /// The lease that the call has for each of the `requests`. `run` releases them if the call fails.
    private var leases: [Lease?]
    /// Whether the call has waited for one lock, while others may have aged.
    private var hasWaited = false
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
        try Self.refuseTooMany(resources)
        var requests: [LockRequest] = []
        for resource in resources.sorted(by: Self.isInLockOrder) {
            var request = try acquirer.request(resource, mode, ttl: ttl, options)
            request.isProvisional = true
            request.isPaced = resources.count > Self.smallBatch
            let isDuplicate = requests.last?.key == request.key
            if !isDuplicate { requests.append(request) }
        }
        guard !requests.isEmpty else {
            throw RedlockError(.invalidConfiguration, "there is no resource to lock; name one or more")
        }
        self.acquirer = acquirer
        self.requests = requests
        leases = Array(repeating: nil, count: requests.count)
        call = try CompositeCall(in: acquirer.runtime, waiting: waiting, options: options)
    }

    private static func refuseTooMany(_ resources: [String]) throws(RedlockError) {
        guard resources.count > maximumLocks else { return }
        var distinct = Set<LockKey>()
        for resource in resources {
            distinct.insert(LockKey(resource))
            guard distinct.count > maximumLocks else { continue }
            throw RedlockError(
                .invalidConfiguration,
                "the call names \(resources.count) resources, and can lock at most \(maximumLocks); use one name for a group of them")
        }
    }

    /// The order in which every client waits for locks: by the UTF-8 bytes of their names.
    static func isInLockOrder(_ first: String, _ second: String) -> Bool {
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
            await rollBack(requests.indices, awaitingConfirmation: error.code != .unreachable && error.code != .cancelled)
            runtime.recordEnd(of: call.startedAt, error, wasTaken: wasRefused || error.code == .contended)
            guard error.code == .contended, let request = requests.first(where: { $0.resource.hasSameBytes(as: error.resource) }) else {
                throw error
            }
            if waitsForHolders { throw acquirer.nesting.explainNesting(error, request) }
            acquirer.nesting.warnIfRefusedByOwnLock(request, isPartOfSet: true)
            throw error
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
                try await acquireWithoutWaiting(Array(requests.indices))
            }
            let startedAt = runtime.now
            do throws(RedlockError) {
                return try await combineHeldLeases()
            } catch {
                // One lock can run out while the request for another outlasts an outage, as `waitingForNodes` allows.
                let wasLostInOutage = error.code == .lost && call.budget.timeInOutages > earlierOutages
                let error = error.code == .lost ? failure(after: error, mayBlameOutage: !wasLostInOutage) : error
                // The grants of each new try end the outage, so the failures are added up against its limit.
                let outageLimit = error.code == .unreachable ? call.budget.waitingForNodes : nil
                let hasTime = outageLimit.map { timeFailing < $0 } ?? (waitsForHolders && hasTimeToWait)
                guard wasLostInOutage || (error.isRetryable && hasTime), !runtime.mustStopWaiting else { throw error }
                if outageLimit != nil { call.updateBudget { $0.beginOutage(since: startedAt) } }
                await rollBack(requests.indices, awaitingConfirmation: false)
                failures += 1
                await backOff(failures, roundTrip: .zero, until: call.budget.giveUpAt)
                if outageLimit != nil { timeFailing = timeFailing + (runtime.now - startedAt) }
            }
        }
    }

    /// The error for a lock that has ended before the call could return it. That is not `lost`, because no work has begun.
    private func failure(after error: RedlockError, mayBlameOutage: Bool) -> RedlockError {
        let isOutagePossible = mayBlameOutage && (call.budget.waitingForNodes != nil || runtime.outage != nil)
        if isOutagePossible, let lost = held.first(where: { $0.record.loss == .unreachable }) {
            return undecidedError(about: lost.resource, "too few nodes responded to keep \(.lockName); `redlock status` shows why")
        }
        return RedlockError(
            .expired, about: error.resource, "the lease on \(.lockName) ended before the call had all of its locks; use a longer ttl",
            nodes: error.nodes, elapsed: (runtime.now - call.startedAt).duration)
    }

    // MARK: Waiting for holders

    private var hasTimeToWait: Bool { call.budget.waiting(at: runtime.now) > .zero }

    /// Acquires all locks, and again those that are lost during the wait for others.
    private mutating func waitForAll() async throws(RedlockError) {
        var missing = Array(requests.indices)
        while !missing.isEmpty {
            guard hasTimeToWait else { return try await acquireWithoutWaiting(missing) }
            try await acquireInOrder(missing)
            let ended = leases.indices.filter { leases[$0]?.isKept == false }
            await rollBack(ended, awaitingConfirmation: false)
            missing = leases.indices.filter { leases[$0] == nil }
        }
    }

    /// Acquires the `wanted` locks until the waiting time ends: together while they are free, and waiting for each that is not.
    private mutating func acquireInOrder(_ wanted: [Int]) async throws(RedlockError) {
        var rest = wanted[...]
        var batchSize = rest.count
        while !rest.isEmpty, hasTimeToWait {
            let batch = Array(rest.prefix(batchSize))
            // The last lock has no later ones to release, so its request can wait at once.
            let isLastLock = batch == [requests.count - 1]
            let isFirstBatch = rest.count == wanted.count
            let blocked = isLastLock && !isFirstBatch ? batch.first : try await acquireUpToRefusal(batch)
            if let blocked {
                guard hasTimeToWait else { return }
                try await wait(for: blocked)
            }
            let gained = batch.prefix { $0 <= blocked ?? .max }.count
            rest = rest.dropFirst(gained)
            // Asking for all the rest after each of many waits would take a quadratic number of requests.
            if !isFirstBatch { batchSize = max(gained * 2, Self.smallBatch) }
        }
    }

    /// Requests a batch of locks at once. Returns the first that was not granted, after releasing all later locks.
    private mutating func acquireUpToRefusal(_ batch: [Int]) async throws(RedlockError) -> Int? {
        let refusals = await requestConcurrently(batch)
        guard let first = refusals.first else { return nil }
        let failures = refusals.map(\.error).filter { $0.code != .contended }
        if let failure = failures.first(where: { !hasTimeToWait || call.isEnded(by: $0) }) { throw failure }
        // A call that has no time left breaks a tie next, in which it must not keep a part of the batch.
        let firstToRelease = hasTimeToWait ? first.index : batch[0]
        await rollBack(firstToRelease..<requests.count, awaitingConfirmation: !failures.contains { $0.code == .unreachable })
        return first.index
    }

    private mutating func wait(for index: Int) async throws(RedlockError) {
        hasWaited = true
        let part = call.part(requests[index], waiting: call.budget.waiting(at: runtime.now))
        leases[index] = try await acquirer.acquire(part)
    }

    // MARK: Breaking ties

    /// Acquires all `wanted` locks without waiting for a holder. If only some are granted, a concurrent call may
    /// have got the rest, so this releases them and retries a limited number of times.
    private mutating func acquireWithoutWaiting(_ wanted: [Int]) async throws(RedlockError) {
        var latestRefusal = try await firstRefusal(ofRequesting: wanted)
        let attemptTimeout = runtime.configuration.attemptTimeout
        let tieEndsAt = min(runtime.now, call.budget.giveUpAt) + attemptTimeout * 2
        // The second retry may begin as late as the first one can after slow rounds, so the call keeps its limit
        // (Guarantees.md#how-long-a-call-can-take).
        let latestSecondRetry = min(runtime.now + attemptTimeout * 4, call.budget.giveUpAt + attemptTimeout * 6)
        var retries = 0
        while let refusal = latestRefusal {
            // A call that got nothing cannot have caused the refusal of another call.
            guard wanted.contains(where: { leases[$0] != nil }) else { throw refusal.error }
            let rollbackStartedAt = runtime.now
            await rollBack(wanted)

            retries += 1
            let latestStart = retries == 2 ? latestSecondRetry : tieEndsAt
            let mayRetry = retries == 1 || (retries < Self.maximumTieRounds && runtime.now < latestStart)
            guard mayRetry else { throw undecidedError(about: requests[refusal.index].resource, .tie) }
            if retries > Self.immediateRetries {
                await backOff(retries, roundTrip: runtime.now - rollbackStartedAt, until: tieEndsAt)
            }
            let pivot = retries.isMultiple(of: 2) ? wanted[0] : refusal.index
            if let refusal = try await firstRefusal(ofRequesting: [pivot]) { throw refusal.error }
            latestRefusal = try await firstRefusal(ofRequesting: wanted.filter { $0 != pivot })
        }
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

    /// Requests the `wanted` locks at once, and returns the first that has a holder. Throws any other failure.
    private mutating func firstRefusal(ofRequesting wanted: [Int]) async throws(RedlockError) -> Refusal? {
        let refusals = await requestConcurrently(wanted)
        if let failure = refusals.first(where: { $0.error.code != .contended }) { throw failure.error }
        return refusals.first
    }

    // MARK: One round of requests

    /// Requests each of the `wanted` locks once, all at the same time. Keeps those that are granted, and returns the
    /// refusals in sort order. Locks after the first refusal may not have been requested.
    private mutating func requestConcurrently(_ wanted: [Int]) async -> [Refusal] {
        let waiting = acquirer.postponementLimit(within: call)
        let results = await wanted.concurrentResults { [acquirer, call, requests] index throws(RedlockError) in
            try await acquirer.acquireWithoutWaiting(call.part(requests[index], waiting: waiting))
        }
        var refusals: [Refusal] = []
        for (index, result) in zip(wanted, results) {
            switch result {
            case .success(let lease): leases[index] = lease
            case .failure(let error): refusals.append(Refusal(index: index, error: error))
            }
        }
        if refusals.contains(where: { $0.error.code == .contended }) { wasRefused = true }
        return refusals
    }

    // MARK: Leases

    private var held: [Lease] { leases.compactMap { $0 } }

    /// Releases those of these locks that the call has, because it could not get or keep all of them.
    ///
    /// - Parameter awaitingConfirmation: Whether to wait until a quorum has confirmed the release, which cannot
    ///   happen while too few nodes can vote, and for which a cancelled call has no time.
    private mutating func rollBack(_ indices: some Sequence<Int>, awaitingConfirmation: Bool = true) async {
        let unused = indices.compactMap { leases[$0].take() }
        guard !unused.isEmpty else { return }
        if awaitingConfirmation {
            await Lease.release(unused, isUnused: true)
        } else {
            for lease in unused { lease.releaseUnusedInBackground() }
        }
    }

    /// Grants the set: combines its leases into one with a common fencing token. Throws if one of them has ended meanwhile.
    private func combineHeldLeases() async throws(RedlockError) -> Lease {
        let lease = Lease(held)
        precondition(lease.parts.count == requests.count, "a set was granted without all of its locks")
        // If this process dies, only a whole ttl keeps a lock taken for `atLeast`. The extension has the time of one retry.
        let hasAged = hasWaited || runtime.now - call.startedAt > runtime.configuration.attemptTimeout
        // The locks were not extended while the call was stalled.
        let isNearlyOver = lease.parts.contains { $0.record.stopAt - runtime.now < $0.record.ttl / 8 }
        let needsWholeTTL = hasAged && (lease.record.cooldown != nil || isNearlyOver)
        if needsWholeTTL { try await lease.extend() }
        try await lease.agreeOnFencingToken(retries: needsWholeTTL ? 1 : 2)
        await lease.beginHold(limitedTo: requests[0].options.maximumHold)
        if let ended = lease.parts.first(where: { !$0.isKept }) { throw ended.lossError ?? ended.record.lostError("it expired") }
        return lease
    }
}
