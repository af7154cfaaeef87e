import RedlockCore

/// One call that takes several locks, all or none.
///
/// The call first asks for all locks at once. If one is taken, a call that waits gives the others back, and then waits for them one after
/// the other. All clients have the same order, so none waits for another that waits for it.
///
/// Calls that do not wait can tie: A gets `a`, B gets `b`, both give back, and nobody runs. So a call that has held some of its locks never
/// gives up then, because it may be the reason for another call's refusal. It starts a new round by asking for one lock alone, the *pivot*,
/// and for the others only if it gets that. A call whose pivot is refused holds nothing and gives up; whoever had the pivot either runs or
/// tries again. The pivot is in turn the lock that was refused, which ends the call after one round trip if that lock has a real holder, and
/// the first lock, which decides between calls for the same locks.
struct LockSetAcquisition {
    /// How many rounds a tie may take at most. Ties also end after two attempt timeouts.
    private static let mostRounds = 12

    /// The result of asking for some locks at once.
    private struct Round {
        var granted: [Lease] = []
        /// The first of the requests that found its lock taken.
        var refusal: (request: LockRequest, error: RedlockError)?
    }

    private let redlock: Redlock
    /// One for each name, in the order of their bytes.
    private let requests: [LockRequest]
    private var limits: CallLimits
    /// The leases that the call has so far.
    private var held: [Lease] = []
    private var wasRefused = false

    /// - Parameter waiting: the call's `waiting`. A call that does not wait for holders spends it only on connecting and overload.
    init(
        _ resources: [String], _ mode: LockMode, ttl: Duration?, waiting: Duration?, options: LeaseOptions, of redlock: Redlock
    ) throws(RedlockError) {
        var options = options
        options.extendsItself = true
        var requests: [LockRequest] = []
        for resource in resources.sorted(by: { $0.utf8.lexicographicallyPrecedes($1.utf8) }) {
            let request = try redlock.request(resource, mode, ttl: ttl, options)
            if requests.last?.key != request.key { requests.append(request) }
        }
        guard !requests.isEmpty else { throw RedlockError(.invalidConfiguration, "there is no resource to lock; name one or more") }
        self.redlock = redlock
        self.requests = requests
        limits = try CallLimits(of: redlock, waiting: waiting, options: options)
    }

    /// Takes all locks, and returns them as one lease.
    ///
    /// - Parameter waits: whether to wait for locks that are taken.
    /// - Throws: `contended` if a lock is taken. Nothing is held after an error.
    mutating func run(waits: Bool) async throws(RedlockError) -> Lease {
        if waits { for request in requests { try redlock.refuseNesting(request) } }
        do throws(RedlockError) {
            if waits { try await waitForAll() } else { try await tryAll(requests) }
            let lease = try await joined()
            redlock.noteEnd(of: limits.startedAt, wasTaken: wasRefused)
            return lease
        } catch {
            await giveBack(held, awaitingNodes: error.code != .unreachable)
            redlock.noteEnd(of: limits.startedAt, error, wasTaken: wasRefused || error.code == .contended)
            guard waits, let request = requests.first(where: { $0.resource == error.resource }) else { throw error }
            throw redlock.explainNesting(error, request)
        }
    }

    // MARK: Waiting

    private var mayWait: Bool { redlock.now < limits.giveUpAt }

    private mutating func waitForAll() async throws(RedlockError) {
        guard mayWait else { return try await tryAll(requests) }
        do throws(RedlockError) {
            let round = try await askOutlastingOutage(requests)
            guard round.refusal != nil else { return held += round.granted }
            await giveBack(round.granted)
        } catch {
            // With a limit of its own, an outage has been waited for already.
            let isFinal = error.code == .unreachable && limits.outageBudget != nil
            guard error.isRetryable, mayWait, !isFinal else { throw error }
        }
        while held.count < requests.count {
            // One round trip for each of the remaining locks would take the call far beyond its limit.
            guard mayWait else { return try await tryAll(Array(requests[held.count...])) }
            try await wait(for: requests[held.count])
        }
    }

    /// Waits for one lock. After an outage, this returns without the lock if another client has it.
    private mutating func wait(for request: LockRequest) async throws(RedlockError) {
        do throws(RedlockError) {
            let part = limits.part(request, waiting: limits.waiting(at: redlock.now), waitingForNodes: limits.reportingOutages)
            held.append(try await redlock.acquire(part))
        } catch {
            guard limits.mayOutlast(error) else { throw error }
            let round = try await outlastOutage(asking: [request])
            held += round.granted
        }
    }

    // MARK: Trying

    /// Takes all of these locks without waiting for a holder, and settles ties with other calls.
    private mutating func tryAll(_ wanted: [LockRequest]) async throws(RedlockError) {
        var round = try await askOutlastingOutage(wanted)
        let tieEndsAt = redlock.now + redlock.configuration.attemptTimeout * 2
        var retries = 0
        while let refusal = round.refusal {
            guard !round.granted.isEmpty else { throw refusal.error }
            let releasedAt = redlock.now
            await giveBack(round.granted)
            retries += 1
            guard retries == 1 || retries < Self.mostRounds && redlock.now < tieEndsAt else { throw refusal.error }
            if retries > 2 { await backOff(retries, roundTrip: redlock.now - releasedAt, until: tieEndsAt) }
            round = try await ask(wanted, pivot: retries.isMultiple(of: 2) ? wanted[0] : refusal.request)
        }
        held += round.granted
    }

    /// Waits a random time that grows with each retry, so that calls that tied do not ask at the same moment again.
    private func backOff(_ retries: Int, roundTrip: Nanoseconds, until end: Instant) async {
        let schedule = RetrySchedule(base: max(roundTrip, .milliseconds(1)), cap: redlock.configuration.attemptTimeout / 2)
        let delay = schedule.delay(afterFailures: retries, random: redlock.randomNumber()) ?? .zero
        await redlock.pause(until: min(redlock.now + delay, end))
    }

    /// Asks for the pivot alone, and for the other locks only if the pivot is granted.
    private mutating func ask(_ wanted: [LockRequest], pivot: LockRequest) async throws(RedlockError) -> Round {
        let first = try await askOutlastingOutage([pivot])
        guard first.refusal == nil else { return first }
        do throws(RedlockError) {
            var round = try await askOutlastingOutage(wanted.filter { $0.key != pivot.key })
            round.granted += first.granted
            return round
        } catch {
            held += first.granted
            throw error
        }
    }

    private mutating func askOutlastingOutage(_ wanted: [LockRequest]) async throws(RedlockError) -> Round {
        let askedAt = redlock.now
        do throws(RedlockError) {
            let round = try await ask(wanted, waitingForNodes: limits.reportingOutages)
            if round.refusal != nil { wasRefused = true }
            return round
        } catch {
            if error.code == .unreachable { limits.chargeOutage(from: askedAt, to: redlock.now) }
            guard limits.mayOutlast(error) else { throw error }
            return try await outlastOutage(asking: wanted)
        }
    }

    /// Asks for these locks as soon as a quorum can vote, within what is left of `waitingForNodes`.
    private mutating func outlastOutage(asking wanted: [LockRequest]) async throws(RedlockError) -> Round {
        let askedAt = redlock.now
        let round = try await ask(wanted, waitingForNodes: limits.outageBudget)
        limits.chargeOutage(from: askedAt, to: redlock.now)
        limits.endOutage()
        return round
    }

    /// Asks for these locks at the same time. After an error, it gives back those that it got.
    private func ask(_ wanted: [LockRequest], waitingForNodes: Nanoseconds?) async throws(RedlockError) -> Round {
        let waiting = redlock.timeToBegin(within: limits)
        let parts = wanted.map { limits.part($0, waiting: waiting, waitingForNodes: waitingForNodes) }
        let results = await withTaskGroup(of: (index: Int, result: Result<Lease, RedlockError>).self) { [redlock] group in
            for (index, part) in parts.enumerated() {
                group.addTask {
                    do throws(RedlockError) {
                        return (index, .success(try await redlock.attempt(part)))
                    } catch {
                        return (index, .failure(error))
                    }
                }
            }
            return await group.reduce(into: []) { $0.append($1) }.sorted { $0.index < $1.index }.map(\.result)
        }
        var round = Round(granted: results.compactMap { try? $0.get() })
        for (request, result) in zip(wanted, results) {
            guard case .failure(let error) = result else { continue }
            guard error.code == .contended else {
                await giveBack(round.granted, awaitingNodes: error.code != .unreachable)
                throw error
            }
            if round.refusal == nil { round.refusal = (request, error) }
        }
        return round
    }

    // MARK: Leases

    /// Releases locks that are of no use without the others.
    ///
    /// - Parameter awaitingNodes: whether to wait until a quorum has confirmed, which it cannot during an outage.
    private func giveBack(_ leases: [Lease], awaitingNodes: Bool = true) async {
        guard !leases.isEmpty else { return }
        if awaitingNodes { return await Lease(leases).giveBack() }
        for lease in leases { lease.giveBackInBackground() }
    }

    private func joined() async throws(RedlockError) -> Lease {
        let lease = Lease(held.sorted { $0.resource.utf8.lexicographicallyPrecedes($1.resource.utf8) })
        try await lease.agreeOnFencingToken()
        guard lease.isValid else { throw lease.lossError ?? lease.record.lostError("it ran out during the wait") }
        return lease
    }
}
