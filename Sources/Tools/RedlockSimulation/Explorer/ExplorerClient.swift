import RedlockCore

/// One client of an exploration: the machine that ships, and what the client may still do.
struct ExplorerClient {
    /// Nil before the first attempt and after the end of each.
    var machine: LeaseMachine?
    var attemptsLeft: Int
    var extensionsLeft: Int
    /// Whether it asks for a lock that others may hold too.
    var shares = false
    /// Whether it may do what only a client that has the lock alone may do.
    var writes = true
    /// Whether leases are extended in this world.
    var extends = true
    /// Another client got the lock although this one held it, because keys were lost: 1, and then one more for each extension that began
    /// after that. The first one may be accepted before all answers have come.
    var intrusion = 0
    /// When the current round was sent, for mutants that do not read the clock again.
    var sentAt = 0

    /// What makes two clients different. Old tallies and the random state change nothing any more.
    var identity: [AnyHashable] {
        [
            extends ? machine?.state : machine?.state.withoutKeyContinuity, machine?.nextNumber, shares, writes, attemptsLeft,
            extensionsLeft,
            intrusion, sentAt,
        ]
    }

    /// The possible events of a client. They name nodes and rounds, but no client, so all clients are alike.
    enum Action: Hashable {
        case asks(hint: UInt64)
        /// The lease before it in this client has ended.
        case follows
        case wakes
        case extends
        case releases
        case hears(Vote, node: Int, round: UInt32)
        /// Another client has got the lock.
        case isOvertaken
        case takesOver(attempt: UInt64, fence: UInt64, node: Int)
    }

    /// What came of an action.
    struct Step {
        /// The number of the client as it is afterwards.
        var next = 0
        /// What it sent, as if by client 0.
        var sent: [ExplorerMessage] = []
        /// The same, by the number of the message for each client.
        var numbers: [[UInt32]] = []
        /// The fencing tokens it was granted, 0 without fencing.
        var grants: [UInt64] = []
        var violation: String?
    }
}

extension ExplorerClient {
    /// Does it, with the machine that ships.
    mutating func take(_ action: Action, at tick: Int, _ scope: ExplorerScope, _ terms: LeaseParameters) -> Step {
        var step = Step()
        switch action {
        case .asks(let hint):
            let token = fresh(scope)
            machine = LeaseMachine(parameters: terms, firstRound: RoundID(UInt32(10 * attemptsLeft)))
            handle(.started(token: token, seed: 0), at: tick, scope, hint: hint, &step)
        case .follows:
            machine = LeaseMachine(parameters: terms, firstRound: RoundID(UInt32(10 * attemptsLeft)))
            handle(.queuedLocally(seed: 0), at: tick, scope, &step)
        case .wakes:
            // Each attempt and each renewal needs a token of its own.
            switch machine?.state {
            case .queuedAtNodes where attemptsLeft == 0: break
            case .backingOff where attemptsLeft == 0: handle(.cancelled, at: tick, scope, &step)
            case .queuedAtNodes, .backingOff: handle(.woke(fresh: fresh(scope)), at: tick, scope, &step)
            default: handle(.woke(fresh: LockToken(high: 0, low: 0)), at: tick, scope, &step)
            }
        case .extends:
            extensionsLeft -= 1
            if scope.downgrades {
                shares = true
                if scope.mutant != .writesWhileDowngrading { writes = false }
            }
            handle(.extensionRequested(ttl: .seconds(Int64(scope.extensionTTL ?? scope.ttl))), at: tick, scope, &step)
        case .releases:
            handle(.releaseRequested, at: tick, scope, &step)
        case .isOvertaken:
            intrusion = max(intrusion, 1)
        case .hears(let vote, let node, let round):
            handle(.voted(NodeID(node), vote, RoundID(round)), at: tick, scope, &step)
        case .takesOver(let attempt, let fence, let node):
            var token = LockToken(high: 0, low: attempt)
            if scope.mutant == .formerTokenCounts, case .queuedAtNodes(let place)? = machine?.state { token = place.attempt.token }
            handle(.handedOver(NodeID(node), token: token, .granted(fence: fence)), at: tick, scope, &step)
        }
        if machine?.status.isQueuedLocally == true {
            handle(attemptsLeft > 0 ? .promotedToHead(fresh: fresh(scope)) : .cancelled, at: tick, scope, &step)
        }
        if machine?.isEnded == true { machine = nil }
        if machine == nil || !scope.usesStaleInstants { sentAt = 0 }
        if machine?.holding == nil { intrusion = 0 }
        return step
    }

    private mutating func fresh(_ scope: ExplorerScope) -> LockToken {
        attemptsLeft -= 1
        return LockToken(high: 0, low: scope.mutant == .tokenReused ? 0 : UInt64(attemptsLeft))
    }

    private mutating func handle(_ event: LeaseEvent, at tick: Int, _ scope: ExplorerScope, hint: UInt64 = 0, _ step: inout Step) {
        guard var machine else { return }
        let now = Explorer.instant(tick)
        let before = machine.holding
        var instant = now
        if case .voted = event, let mutant = scope.mutant {
            let isStale = mutant == (machine.holding == nil ? .staleNowWhileVoting : .staleNowWhileExtending)
            if isStale { instant = Explorer.instant(sentAt) }
        }
        // Validity is counted from later than the request.
        if scope.mutant == .validFromHandover, Self.stands(event, machine) { instant = Explorer.instant(tick + 1) }
        var effects: [LeaseEffect] = []
        machine.handle(event, at: instant, into: &effects)
        self.machine = machine
        for effect in effects {
            switch effect {
            case .send(let request, let nodes, let round):
                sentAt = tick
                if intrusion > 0 { intrusion = min(intrusion + 1, 3) }
                if scope.mutant == .singlePhaseFencing, case .raise = request {
                    for node in nodes { handle(.voted(node, .granted(), round), at: tick, scope, &step) }
                } else {
                    for node in nodes {
                        step.sent.append(.init(request, node: node.index, round: round, hint: hint, isShared: shares))
                    }
                }
            case .release(let token, let nodes, _):
                for node in nodes { step.sent.append(.init(kind: .release, node: node.index, attempt: token.low, isShared: shares)) }
            case .granted:
                guard let holding = self.machine?.holding else { continue }
                step.grants.append(holding.fence)
                if scope.mutant == nil, now >= holding.validUntil { step.violation = "granted after the end of validity" }
            case .extended:
                if shares { writes = false }
                if intrusion == 3 { step.violation = "a holder went on although another client had held the lock" }
                if let before, now >= before.validUntil { step.violation = "an extension was accepted after the old validity" }
            case .extensionFailed(.refused, _):
                // A holder in doubt may be told to stop for nothing, because a key also disappears when it expires. Its lock is not lost yet.
                if scope.mutant == nil, scope.losses == 0, self.machine?.lastTally?.isRefusedByQuorum == true {
                    step.violation = "a holder was told that its lock was taken away, and nobody had taken it"
                }
            case .failed, .extensionFailed, .mustStop, .lost, .raised:
                break
            }
        }
    }

    private static func stands(_ event: LeaseEvent, _ machine: LeaseMachine) -> Bool {
        switch event {
        case .promotedToHead: true
        case .woke: if case .queuedAtNodes = machine.state { true } else { false }
        default: false
        }
    }
}

extension ExplorerMessage {
    fileprivate init(_ request: NodeRequest, node: Int, round: RoundID, hint: UInt64, isShared: Bool) {
        defer { self.isShared = isShared }
        switch request {
        case .acquire(let token, _, _):
            self.init(kind: .acquire, node: node, round: round.number, attempt: token.low, fence: hint)
        case .enqueue(let token, _, let old, _):
            self.init(kind: .stand, node: node, round: round.number, attempt: token.low, fence: hint)
            former = old?.low
        case .raise(let token, let fence):
            self.init(kind: .raise, node: node, round: round.number, attempt: token.low, fence: fence)
        case .extend(let token, _):
            self.init(kind: .extend, node: node, round: round.number, attempt: token.low)
        case .probeHolder: preconditionFailure("the clients here wait for the lock, so they do not look who has it")
        }
    }
}

extension ExplorerClient.Action {
    /// The same if the nodes had taken each other's places.
    func permuted(_ places: [Int]) -> Self {
        switch self {
        case .hears(let vote, let node, let round): .hears(vote, node: places[node], round: round)
        case .takesOver(let attempt, let fence, let node): .takesOver(attempt: attempt, fence: fence, node: places[node])
        default: self
        }
    }
}
