import NIOCore
import RedlockCore
import RedlockNode

/// One call that wants a permit of a semaphore.
///
/// Each permit is a lock, and requesting a thousand locks to find a free one would be too slow. So the calls of a process form a
/// `PermitQueue` and share *surveys*, which read the keys of all permits in one round trip. A call repeats one of three steps:
///
/// * **Waiting.** The first call in line requests a permit that a survey or a release has shown to be free. If there is none, it stands in
///   line at the nodes for two permits, and surveys the others now and then. The calls behind it sleep.
/// * **Concluding.** A call that does not wait, or whose time is over, may say "all permits are taken" only when it has *verified* each
///   permit: since the call began, this process has held it, a request for it was refused, or a quorum has had its key. It surveys, and
///   requests whatever the survey leaves open. For example, with one of three nodes down and a key on only one of the others, the permit may
///   have a holder, or a release may be under way.
/// * **Outlasting an outage**, if the call has a `waitingForNodes`. The search keeps no account of the nodes: it reads `Redlock.outage`,
///   and `unreachable` is always the error of a lock request.
struct PermitSearch {
    /// For how many permits a process stands in line. Each costs the nodes a few commands a second.
    private static let linesAtOnce = 2
    /// How long a process stands in line for the same permits, before it chooses others.
    private static let longestStand = Nanoseconds.seconds(2)
    /// After so many refusals in a row, a call stops racing other clients for the permits that seem free.
    private static let mostRaces = 8
    /// How often a call that has a `waitingForNodes` reads `Redlock.outage` while it sleeps behind another call.
    private static let outageCheckInterval = Nanoseconds.milliseconds(100)

    private typealias Permit = RedlockSemaphore.Permit

    private let semaphore: RedlockSemaphore
    private let ttl: Duration?
    private let options: LeaseOptions
    /// Whether the call waits for a permit that is taken.
    private let waits: Bool
    private let caller: PermitQueue.Caller
    private var limits: CallLimits

    private var hasWaited = false
    /// Refusals since the call last stood in line, or began to conclude.
    private var refusals = 0
    /// A survey that began before this is too old for the call; nil until the call first needs one.
    private var needsSurveySince: PermitQueue.Stamp?
    /// When a concluding call stops waiting for the requests of other calls; nil until it concludes.
    private var overdueAt: Instant?
    /// The call's last request has thrown `unreachable`.
    private var hasMetOutage = false
    /// The nodes have just voted on a request of this call, which until then counts for more than `Redlock.outage`.
    private var trustsNodesUntil = Instant.distantPast

    private var redlock: Redlock { semaphore.redlock }
    private var line: PermitQueue { semaphore.line }
    private var attemptTimeout: Nanoseconds { redlock.configuration.attemptTimeout }

    /// Takes a permit.
    ///
    /// - Parameter waiting: the call's `waiting`. A call that does not wait for holders spends it only on connecting and overload.
    /// - Throws: `contended` if all permits are taken; never an error that names one of them.
    static func run(
        _ semaphore: RedlockSemaphore, ttl: Duration?, waiting: Duration?, options: LeaseOptions, waits: Bool
    ) async throws(RedlockError) -> RedlockSemaphore.Permit {
        let limits = try CallLimits(of: semaphore.redlock, waiting: waiting, options: options)
        guard (1...1_000).contains(semaphore.permits) else {
            throw RedlockError(
                .invalidConfiguration, "a semaphore cannot have \(semaphore.permits) permits; use 1 to 1000", resource: semaphore.name)
        }
        let caller = semaphore.line.join()
        defer { semaphore.line.leave(caller) }
        var search = PermitSearch(semaphore, ttl: ttl, options: options, waits: waits, caller: caller, limits: limits)
        return try await search.run()
    }

    private init(
        _ semaphore: RedlockSemaphore, ttl: Duration?, options: LeaseOptions, waits: Bool, caller: PermitQueue.Caller, limits: CallLimits
    ) {
        self.semaphore = semaphore
        self.ttl = ttl
        self.options = options
        self.waits = waits
        self.caller = caller
        self.limits = limits
    }

    private mutating func run() async throws(RedlockError) -> Permit {
        if waits, try isNested(where: \.isSurelyWaiting) {
            throw error(
                .nested,
                "this task already holds \(allPermits) and would wait for itself forever; use the permit that it has, or start a Task for work that should wait"
            )
        }
        do {
            let permit = try await search()
            redlock.noteEnd(of: limits.startedAt, wasTaken: hasWaited)
            return permit
        } catch {
            redlock.noteEnd(of: limits.startedAt, error, wasTaken: hasWaited || error.code == .contended)
            guard waits, error.code == .contended, try isNested() else { throw error }
            throw self.error(
                .nested,
                "the calls around this one held \(allPermits) all the time; if one of them waits for this call, use its permit, otherwise wait longer"
            )
        }
    }

    private mutating func search() async throws(RedlockError) -> Permit {
        while true {
            if Task.isCancelled { throw error(.cancelled) }
            if line.isClosed || redlock.isClosed { throw error(.shutDown) }
            let permit: Permit?
            if mustOutlastOutage {
                permit = try await outlastOutage()
            } else if hasTimeToWait, !redlock.waitsNoLonger {
                permit = try await waitForPermit()
            } else {
                permit = try await conclude()
            }
            if let permit { return permit }
        }
    }

    // MARK: Waiting

    private var hasTimeToWait: Bool { waits && redlock.now < limits.giveUpAt }

    /// One step of a call that may still wait for a holder.
    private mutating func waitForPermit() async throws(RedlockError) -> Permit? {
        let mayRace = refusals < Self.mostRaces
        if mayRace, let claim = line.claimFree(for: caller) { return try await request(claim) }
        guard line.isFirst(caller) else {
            await waitForTurn()
            return nil
        }
        // A call that has waited behind another one relies on the surveys of that one.
        if needsSurveySince == nil { needsSurveySince = hasWaited ? .min : line.stamp() }
        if mayRace, needsSurvey {
            await survey()
            return nil
        }
        // A call ahead may yet be refused. It would then stand behind this one at the nodes.
        guard line.isOldest(caller) else {
            await waitForTurn()
            return nil
        }
        hasWaited = true
        refusals = 0
        do throws(RedlockError) {
            return try await standInLine(until: min(limits.giveUpAt, redlock.now + Self.longestStand))
        } catch {
            // A call whose service shuts down still takes a free permit.
            if error.code == .cancelled, redlock.waitsNoLonger { return nil }
            try survive(error)
            return nil
        }
    }

    private mutating func waitForTurn() async {
        hasWaited = true
        let nextOutageCheck = limits.outageBudget == nil ? .distantFuture : redlock.now + Self.outageCheckInterval
        await sleepUnlessServiceEnds(until: min(limits.giveUpAt, nextOutageCheck))
    }

    /// Stands in line for a few permits until one of them or another one is granted, or the time is over.
    private func standInLine(until end: Instant) async throws(RedlockError) -> Permit? {
        let waiting = max(end - redlock.now, .zero)
        var rivals: [Rival] = []
        for slot in line.worthWaitingFor(Self.linesAtOnce, from: randomSlot) { rivals.append { await stand(for: slot, waiting: waiting) } }
        let hasPlaces = !rivals.isEmpty
        rivals.append { await watchForFreePermit(until: end, keepingPlaces: hasPlaces) }
        return try await race(rivals)
    }

    private func stand(for slot: Int, waiting: Nanoseconds) async -> RaceResult {
        do throws(RedlockError) {
            let part = limits.part(try lock(slot), waiting: waiting, waitingForNodes: limits.reportingOutages)
            return .granted(Permit(slot: slot, lease: try await redlock.acquire(part)))
        } catch {
            let isOutageWithOwnLimit = error.code == .unreachable && limits.outageBudget != nil
            // A call around this one may hold this permit, and others may come free.
            if error.code == .nested || error.isRetryable && !isOutageWithOwnLimit { return .refused }
            return .failed(error.naming(semaphore.name, insteadOf: name(slot)))
        }
    }

    /// Surveys until a permit is free: often at first, and more and more seldom while none is.
    ///
    /// - Parameter keepingPlaces: whether to request such a permit here. Leaving the lines for it would cost the call its places,
    ///   although the nodes have usually handed the permit to another client.
    private func watchForFreePermit(until end: Instant, keepingPlaces: Bool) async -> RaceResult {
        var isOver: Bool { redlock.now >= end || Task.isCancelled || line.isClosed || mustOutlastOutage || redlock.waitsNoLonger }
        var lastSurveyAt = line.lastSurveyEndedAt ?? redlock.now
        while !isOver {
            if line.isAnyFree {
                guard keepingPlaces, let claim = line.claimFreeKeepingTurn() else { return .stop }
                let result = await verify(claim.slot)
                guard case .refused = result else {
                    line.withdraw(claim)
                    return result
                }
                line.notGranted(claim, to: caller, isTaken: true)
                continue
            }
            let fullFor = lastSurveyAt - (line.fullSince ?? lastSurveyAt)
            let nextSurveyAt = lastSurveyAt + min(max(fullFor / 4, .milliseconds(10)), .milliseconds(500))
            if redlock.now < nextSurveyAt {
                await sleepUnlessServiceEnds(until: min(nextSurveyAt, end))
            } else {
                await semaphore.survey()
                lastSurveyAt = redlock.now
            }
        }
        return .stop
    }

    // MARK: Concluding

    /// One step of a call that waits for no holder, and must take a free permit or verify that there is none.
    private mutating func conclude() async throws(RedlockError) -> Permit? {
        if overdueAt == nil {
            line.beginConcluding(caller)
            overdueAt = min(redlock.now, limits.giveUpAt) + attemptTimeout
            needsSurveySince = caller.joinedAt
            refusals = 0
        }
        let overdueAt = overdueAt ?? redlock.now
        let isOverdue = redlock.now >= overdueAt
        if line.isFull(for: caller) {
            // What was verified may be from before an outage. A request then says which of the two is true.
            guard isOutageReported else { throw refusal }
            return try await request(line.claimAny(from: randomSlot))
        }
        if isOverdue, refusals >= Self.mostRaces { return try await requestAllUnverified() }
        if let claim = line.claimFree(for: caller, outOfTurn: isOverdue) { return try await request(claim) }
        if line.isAnyFree {
            // The calls ahead choose first.
            await sleep(until: overdueAt)
        } else if needsSurvey {
            await survey()
        } else if isOverdue, refusals > 0 {
            return try await requestAllUnverified()
        } else if let claim = line.claimUnverified(for: caller, from: randomSlot, evenIfClaimed: isOverdue) {
            return try await request(claim)
        } else {
            // Other calls of this process are requesting the remaining permits.
            await sleep(until: overdueAt)
        }
        return nil
    }

    /// Requests all unverified permits at once, because one after the other would take too long. Each may need an attempt timeout.
    private mutating func requestAllUnverified() async throws(RedlockError) -> Permit? {
        var rivals: [Rival] = []
        for slot in line.unverified(for: caller) { rivals.append { [self] in await verify(slot) } }
        do throws(RedlockError) {
            if let permit = try await race(rivals) { return permit }
        } catch {
            try survive(error)
            return nil
        }
        throw refusal
    }

    private func verify(_ slot: Int) async -> RaceResult {
        do {
            return try await attempt(slot, waitingForNodes: limits.reportingOutages).map(RaceResult.granted) ?? .refused
        } catch {
            return .failed(error)
        }
    }

    // MARK: Outlasting an outage

    private var isOutageReported: Bool { redlock.now >= trustsNodesUntil && redlock.outage != nil }

    private var mustOutlastOutage: Bool { limits.outageBudget != nil && !redlock.waitsNoLonger && (hasMetOutage || isOutageReported) }

    /// One step of a call whose wait for a permit stands still. The first call in line waits for the nodes, so the order is kept.
    private mutating func outlastOutage() async throws(RedlockError) -> Permit? {
        let since = redlock.now
        let budget = limits.outageBudget ?? .zero
        defer {
            limits.chargeOutage(from: since, to: redlock.now)
            overdueAt = nil
        }
        if budget > .zero, !hasMetOutage, !line.isFirst(caller) {
            await sleepUnlessServiceEnds(until: since + min(budget, Self.outageCheckInterval))
            return nil
        }
        hasMetOutage = false
        return try await request(line.claimAny(from: randomSlot), waitingForNodes: budget)
    }

    /// Throws the error of a request, unless the call goes on after it.
    private mutating func survive(_ error: RedlockError) throws(RedlockError) {
        if error.code == .unreachable, limits.outageBudget != nil {
            guard limits.mayOutlast(error), !redlock.waitsNoLonger else { throw error }
            hasMetOutage = true
        } else {
            guard error.isRetryable, hasTimeToWait, !redlock.waitsNoLonger else { throw error }
            // Standing in line retries at the right pace.
            refusals = Self.mostRaces
        }
    }

    // MARK: Requests

    private var needsSurvey: Bool { !isOutageReported && !line.wasSurveyed(since: needsSurveySince ?? caller.joinedAt) }

    /// Surveys the permits, or waits for the survey of another call.
    private func survey() async {
        if await !semaphore.survey() { await sleep(until: redlock.now + attemptTimeout) }
    }

    /// Requests a claimed permit once; nil if the call has to go on without it.
    private mutating func request(_ claim: PermitQueue.Claim) async throws(RedlockError) -> Permit? {
        let askedAt = redlock.now
        do throws(RedlockError) {
            return try await request(claim, waitingForNodes: limits.reportingOutages)
        } catch {
            if error.code == .unreachable { limits.chargeOutage(from: askedAt, to: redlock.now) }
            try survive(error)
            return nil
        }
    }

    /// Requests a claimed permit once, and tells the line the result; nil if the permit is taken.
    private mutating func request(_ claim: PermitQueue.Claim, waitingForNodes: Nanoseconds?) async throws(RedlockError) -> Permit? {
        do throws(RedlockError) {
            if let permit = try await attempt(claim.slot, waitingForNodes: waitingForNodes) { return keep(permit) }
        } catch {
            line.notGranted(claim, to: caller, isTaken: false)
            throw error
        }
        line.notGranted(claim, to: caller, isTaken: true)
        refusals += 1
        needsSurveySince = line.stamp()
        trustsNodesUntil = redlock.now + attemptTimeout
        return nil
    }

    private func attempt(_ slot: Int, waitingForNodes: Nanoseconds?) async throws(RedlockError) -> Permit? {
        do {
            let part = limits.part(try lock(slot), waiting: redlock.timeToBegin(within: limits), waitingForNodes: waitingForNodes)
            return try await redlock.tryAcquire(part).map { Permit(slot: slot, lease: $0) }
        } catch {
            throw error.naming(semaphore.name, insteadOf: name(slot))
        }
    }

    private enum RaceResult {
        case granted(Permit)
        /// The other rivals go on.
        case refused
        /// The race ends without a permit.
        case stop
        case failed(RedlockError)
    }

    private typealias Rival = @Sendable () async -> RaceResult

    /// Runs `rivals` side by side, and cancels the others when one gets a permit, stops or fails.
    private func race(_ rivals: [Rival]) async throws(RedlockError) -> Permit? {
        var winner: Permit?
        var failure: RedlockError?
        await withTaskGroup(of: RaceResult.self) { group in
            for rival in rivals { group.addTask { await rival() } }
            for await result in group {
                switch result {
                case .refused: continue
                case .stop: break
                case .granted(let permit) where winner == nil: winner = keep(permit)
                // Not waited for, because the winner's validity is running.
                case .granted(let extra): extra.lease.giveBackInBackground()
                case .failed(let error): if !group.isCancelled { failure = error }
                }
                group.cancelAll()
            }
        }
        if let winner { return winner }
        if Task.isCancelled { throw error(.cancelled) }
        if let failure { throw failure }
        return nil
    }

    /// Tells the other calls of this process that the permit is held, and later that it is free again.
    private func keep(_ permit: Permit) -> Permit {
        line.granted(permit.slot)
        permit.lease.record.whenOver { [line, slot = permit.slot] _ in line.ended(slot) }
        return permit
    }

    private func sleep(until end: Instant) async {
        let timer = redlock.schedule(in: end - redlock.now) { [caller] in caller.wake() }
        await caller.sleep()
        timer.cancel()
    }

    private func sleepUnlessServiceEnds(until end: Instant) async {
        guard !redlock.configuration.settings.waitsThroughShutdown else { return await sleep(until: end) }
        await GracefulShutdown.watch {
            await sleep(until: end)
        } onBegin: { [caller] in
            caller.wake()
        }
    }

    private var randomSlot: Int { Int(redlock.randomNumber() % UInt64(semaphore.permits)) }

    private func name(_ slot: Int) -> String { "\(semaphore.name)#\(slot)" }

    private func lock(_ slot: Int) throws(RedlockError) -> LockRequest { try redlock.request(name(slot), ttl: ttl, options) }

    // MARK: Errors

    private func error(_ code: RedlockError.Code, _ message: String? = nil) -> RedlockError {
        RedlockError(
            code, message ?? code.sentence(about: semaphore.name), resource: semaphore.name,
            elapsed: (redlock.now - limits.startedAt).duration)
    }

    /// The error of a call that has verified that all permits are taken.
    private var refusal: RedlockError {
        if hasTimeToWait, redlock.waitsNoLonger { return GracefulShutdown.error(semaphore.name) }
        return error(.contended, "\(allPermits) \(semaphore.permits == 1 ? "is" : "are") taken; try again later")
    }

    private var allPermits: String {
        "\(semaphore.permits == 1 ? "the only permit" : "all \(semaphore.permits) permits") of \"\(NodeFault.safe(semaphore.name))\""
    }

    /// Whether calls around this one hold all permits.
    private func isNested(where condition: (HeldScope) -> Bool = { _ in true }) throws(RedlockError) -> Bool {
        guard HeldScope.open != nil else { return false }
        for slot in 0..<semaphore.permits {
            guard let scope = redlock.holder(of: try lock(slot)), condition(scope) else { return false }
        }
        return true
    }
}
