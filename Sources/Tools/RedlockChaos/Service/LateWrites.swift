import CommandOutput
import FaultyLinks
import RedisServers

/// The fault `late-write`, which finds a missing or wrong fence on purpose (ChaosHarness.md#how-the-harness-finds-stale-writes).
///
/// A freeze harms an unfenced service only between its read and its write, which may be a millisecond apart. So this fault stops the
/// request itself in the `StorageGate`, freezes its sender, lets successors work, and then delivers it. `HoldPositions` decides which
/// request, and `Overtaking` for how long. No other fault runs meanwhile, because that might leave nobody to take over.
actor LateWrites {
    static let name = "late-write"

    private struct Target {
        let request: HeldRequest
        let holding: LockWatch.Holding
        let turn: HoldPositions.Turn
    }

    /// After this many grants without a holder's request, the service is taken to keep its data elsewhere.
    private static let grantsWithoutStorage = 3
    /// How many more grants are watched if there is time, because a service may write in only some of its holds.
    private static let grantsAfterLastTurn = 30

    private let stage: ServiceStage
    private let nemesis: Nemesis
    private let gate: StorageGate
    private let hasLeader: Bool
    private let startedAt = ContinuousClock.now
    private var time: LateWriteTime
    private var positions: [LockPattern: HoldPositions] = [:]
    /// Requests that have been taken from the gate, and are neither counted nor delivered yet.
    private var backlog: [StorageGate.Arrival] = []
    /// The hold into which the last midway request has fallen. If that were frozen too, its write would be refused, and no harm would show.
    private var sparedGrant: Int?
    /// The holds whose end would show that their lock is not endless, by their grants.
    private var watchedHolds: [Int: LockWatch.Holding] = [:]

    private var maxTTL: Duration { stage.cluster.plan.maxTTL }
    private var elapsed: Duration { .now - startedAt }
    private var turnsLeft: [HoldPositions.Turn] { positions.values.flatMap(\.turnsLeft) }

    init(_ stage: ServiceStage, nemesis: Nemesis, service: ServicePlan) async {
        self.stage = stage
        self.nemesis = nemesis
        hasLeader = service.hasLeader
        time = LateWriteTime(duration: service.givenDuration, patience: stage.patience)
        gate = await StorageGate(stage.storage.links, watch: stage.watch)
    }

    /// Takes each turn of each lock once, and again before `preferredEnd`, because holds differ.
    func run(preferredEnd: ContinuousClock.Instant) async {
        while let target = await nextTarget(preferredEnd: preferredEnd) {
            let midway = turnsLeft.count(where: \.isMidway)
            let progress = turnsLeft.isEmpty ? "second round" : "positions left: \(turnsLeft.count - midway), and \(midway) midway"
            nemesis.screen.phase("stale writes (\(progress))")
            await nemesis.make(fault(at: target), seed: 0, for: .zero)
            // A freeze ends even a leader's hold.
            watchedHolds = watchedHolds.filter { $0.value.copy != target.holding.copy }
        }
        await noteEndedHolds()
        await gate.remove()
        let hasEndlessLock = positions.values.contains(where: \.isEndless)
        let end = elapsed
        var reachableTurns = 0
        for (pattern, positions) in positions {
            let left = positions.lacksSuccessors ? [] : positions.turnsLeft.map(\.position)
            let reachable = left.filter { positions.recurs($0, at: end) }
            reachableTurns += reachable.count
            stage.watch.note(for: pattern) { row in
                row.awaitsEnd = positions.awaitsEnd
                row.skipsLeader = hasEndlessLock && positions.skipsMixedHolds
                row.positions = positions.count
                row.testedPositions = positions.tested.count { !$0.isMidway }
                row.midwayPositions = positions.tested.count(where: \.isMidway)
                row.turnsLeft = reachable.count
                row.vanishedPositions = Set(left).subtracting(reachable).sorted()
            }
        }
        stage.watch.noteSufficientDuration(time.sufficientDuration(turnsLeft: reachableTurns, at: end))
    }

    // MARK: Aiming

    private func nextTarget(preferredEnd: ContinuousClock.Instant) async -> Target? {
        let start = ContinuousClock.now
        let grantsAtStart = stage.watch.grants
        while !time.isOver(at: elapsed), !nemesis.shouldEnd() {
            let hasTime = .now < preferredEnd
            let rounds = hasTime ? 2 : 1
            let grants = stage.watch.grants - grantsAtStart
            let hasOnlyLeader = hasLeader && stage.watch.trials.count == 1
            // Of two endless locks, one may merely have long holds, which can end only when the freezes stop.
            let isLeaderInDoubt = positions.values.count(where: \.isEndless) > 1
            if positions.isEmpty {
                let hasSeenHolds = hasOnlyLeader || grants >= Self.grantsWithoutStorage
                if hasSeenHolds, .now - start > stage.patience { return nil }
            } else if !isLeaderInDoubt, positions.values.allSatisfy({ $0.hasFinished(rounds: rounds) }) {
                let hasSeenAllLocks = positions.count >= stage.watch.trials.count
                let hasSeenHolds = hasOnlyLeader || grants >= Self.grantsAfterLastTurn
                if (hasSeenAllLocks && hasSeenHolds) || !hasTime { return nil }
            }
            guard let arrival = await nextArrival() else { continue }
            await noteEndedHolds()
            let isSpared = arrival.holdings.contains { $0.grant == sparedGrant }
            for (holding, position) in count(arrival) where !isSpared {
                guard let turn = positions[holding.pattern]?.dueTurn(at: position, rounds: rounds) else { continue }
                if givesWay(holding.pattern, rounds: rounds), .now - start < stage.patience { continue }
                return Target(request: arrival.request, holding: holding, turn: turn)
            }
            await arrival.request.deliver()
        }
        return nil
    }

    /// Whether another lock goes first. A leader always has a request ready, so its turns would use up the time. Two leaders wait
    /// for each other only at the start.
    private func givesWay(_ pattern: LockPattern, rounds: Int) -> Bool {
        let unfinished = positions.filter { $0.key != pattern && !$0.value.hasFinished(rounds: rounds) }
        return isEndless(pattern) && unfinished.values.contains { !$0.isEndless || elapsed < stage.patience }
    }

    private func isEndless(_ pattern: LockPattern) -> Bool { positions[pattern]?.isEndless ?? true }

    /// Whether a request may belong to its sender's work as a leader, and not to this hold.
    private func isMixed(_ arrival: StorageGate.Arrival, in holding: LockWatch.Holding) -> Bool {
        arrival.holdings.contains { $0.pattern != holding.pattern && isEndless($0.pattern) }
    }

    private func noteEndedHolds() async {
        for (grant, holding) in watchedHolds {
            if await holding.isCurrent() { continue }
            watchedHolds[grant] = nil
            let ordinaryLocks = positions.values.count { !$0.isEndless }
            positions[holding.pattern]?.noteEnd(isLastEndlessLock: ordinaryLocks + 1 == stage.watch.trials.count)
        }
    }

    /// Returns nil after a moment without a request.
    private func nextArrival() async -> StorageGate.Arrival? {
        if backlog.isEmpty { backlog = await gate.takeArrivals() }
        if !backlog.isEmpty { return backlog.removeFirst() }
        try? await Task.sleep(for: .milliseconds(5))
        return nil
    }

    /// Gives a request its position under each lock that its sender holds.
    @discardableResult private func count(_ arrival: StorageGate.Arrival) -> [(LockWatch.Holding, position: Int)] {
        arrival.holdings.map { holding in
            var lock = positions[holding.pattern] ?? HoldPositions(mayBeLeader: hasLeader)
            if lock.isEndless, lock.requests(after: holding.grant) == 0 { watchedHolds[holding.grant] = holding }
            let position = lock.countRequest(of: holding.copy, after: holding.grant, isMixed: isMixed(arrival, in: holding), at: elapsed)
            positions[holding.pattern] = lock
            return (holding, position)
        }
    }

    private func pass(_ arrival: StorageGate.Arrival) async {
        count(arrival)
        await arrival.request.deliver()
    }

    // MARK: One late request

    private func fault(at target: Target) -> FaultKind {
        FaultKind(Self.name, "delivers a holder's request after its successors have worked") { [stage] _, _ in
            let copy = target.holding.copy
            stage.copies.pause(copy)
            let lock = Escaping.name(target.holding.lock.key)
            let what = "request \(target.turn.position) under \(lock) is held back, and its sender stopped"
            var injection = Injection(what, clients: [copy]) { await self.wake(copy) }
            injection.effect = { await self.deliverLate(target) }
            return injection
        }
    }

    private func deliverLate(_ target: Target) async {
        let holding = target.holding
        let start = stage.transcript.mark()
        // A sender that expects no answer may have released its lock before it was frozen.
        let isFrozenHolder = await holding.isCurrent()
        let outcome = await waitForSuccessors(of: holding, in: target.turn)
        if isFrozenHolder { _ = await stage.watch.noteSuccessor(of: holding) }
        let isDelivered = await target.request.deliver()
        let what =
            switch outcome {
            case _ where !isDelivered: "cannot be delivered, because the data store has closed its connection"
            case .overtaken: "is delivered after a successor's work"
            case .midway: "is delivered midway, before a successor's request \(target.turn.position)"
            case .successorWaits: "is delivered, because a successor waits for the data store"
            case .noSuccessor: "is delivered, although no successor has used the data store"
            }
        nemesis.screen.say("\(Self.name): request \(target.turn.position) \(what)")
        let hasMissed = outcome == .noSuccessor || (target.turn.isMidway && outcome == .overtaken)
        positions[holding.pattern]?.note(target.turn, hasMetAim: !hasMissed)
        if outcome != .noSuccessor { time.noteTurn(at: elapsed) }
        if outcome == .overtaken || outcome == .midway, isDelivered {
            stage.watch.note(for: holding.pattern) { $0.lateRequests += 1 }
            stage.transcript.keepMoment(since: start)
        } else if outcome != .noSuccessor {
            stage.watch.note(for: holding.pattern) { $0.prevented += 1 }
        }
        // The successor's next request waits meanwhile, so that it sees what the late one has done.
        if isDelivered { _ = await eventually(within: .milliseconds(200)) { @Sendable in target.request.isAnswered } }
    }

    private func waitForSuccessors(of frozen: LockWatch.Holding, in turn: HoldPositions.Turn) async -> Overtaking.Outcome {
        let start = ContinuousClock.now
        var overtaking = Overtaking(silence: maxTTL, patience: stage.patience, midwayPosition: turn.isMidway ? turn.position : nil)
        var lastRequest: HeldRequest?
        while !nemesis.shouldEnd() {
            if let outcome = overtaking.outcome(at: .now - start, isAnswered: lastRequest?.isAnswered ?? true) { return outcome }
            guard let arrival = await nextArrival() else { continue }
            if arrival.copy != frozen.copy, let successor = arrival.holdings.first(where: { $0.lock.key == frozen.lock.key }) {
                let position = positions[successor.pattern]?.nextPosition(after: successor.grant) ?? 1
                guard overtaking.admitRequest(after: successor.grant, position: position, at: .now - start) else {
                    if turn.isMidway { sparedGrant = successor.grant }
                    backlog.insert(arrival, at: 0)
                    // A leader may reach the position before its read, so this delivery does not count as midway.
                    if isMixed(arrival, in: successor) { return .overtaken }
                    continue
                }
                lastRequest = arrival.request
            }
            await pass(arrival)
        }
        return .noSuccessor
    }

    /// Lets a job finish its requests, such as a `COMMIT` after the late write, before `redlock run` wakes up and kills it.
    private func wake(_ copy: Int) async {
        defer { stage.copies.resume(copy) }
        guard stage.copies.resumeJobs(of: copy) else { return }
        let limit = ContinuousClock.now + maxTTL
        var lastRequestAt = ContinuousClock.now
        while .now < min(lastRequestAt + ServiceCopies.headStart, limit), !nemesis.shouldEnd() {
            guard let arrival = await nextArrival() else { continue }
            await pass(arrival)
            if arrival.copy == copy { lastRequestAt = .now }
        }
    }
}
