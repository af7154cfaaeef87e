import RedlockCore

/// One client in an exploration: a real `LeaseMachine`, and the client's remaining budget of attempts and extensions.
struct ExplorerClient {
    /// The state machine of the current lease, or nil before the first acquisition and after a lease has ended.
    var machine: LeaseMachine?
    var attemptsLeft: Int
    var extensionsLeft: Int
    /// Whether the client requests a shared lock.
    var shares = false
    /// Whether the client acts as a writer, and so needs the lock exclusively.
    var writes = true
    /// Whether the scope allows extensions. Without them, key continuity does not distinguish states.
    var extends = true
    /// Tracks how long this holder has overlooked that another client got its lock after keys were lost.
    ///
    /// The value is 0 without such an intrusion, 1 after it, and one more for each extension begun since. The first of
    /// these extensions may succeed before all votes have arrived. The success of the second is a violation.
    var intrusion = 0
    /// The value of `intrusion` from which a successful extension is a violation.
    private static let intrusionLimit = 3
    /// The tick at which the current round was sent, for mutants that use a stale clock reading.
    var sentAt = 0

    /// The values that distinguish two client states. Old tallies and the random state are omitted, because they have
    /// no effect on later steps.
    var identity: [AnyHashable] {
        [
            extends ? machine?.state : machine?.state.withoutKeyContinuity, machine?.nextRoundID, shares, writes, attemptsLeft,
            extensionsLeft,
            intrusion, sentAt,
        ]
    }

    /// An event that a client can process. Actions name nodes and rounds but no client, so all clients share cached
    /// steps.
    enum Action: Hashable {
        case asks(hint: UInt64)
        /// The client starts behind an earlier lease of the same process, which has just ended.
        case follows
        case wakes
        case extends
        case releases
        case hears(Vote, node: Int, round: UInt32)
        /// Another client acquired the lock while this client's lease was valid.
        case isOvertaken
        case takesOver(attempt: UInt64, fence: UInt64, node: Int)
    }

    /// The result of applying an action to a client.
    struct Step {
        /// The index of the resulting client state in `ExplorerTables.clients`.
        var next = 0
        /// The requests that the client sent, with client 0 as a placeholder for the sender.
        var sent: [ExplorerMessage] = []
        /// For each possible sender, the indices of the sent requests in `ExplorerTables.messages`.
        var numbers: [[UInt32]] = []
        /// The fencing token of each lease granted in this step. Without fencing, the tokens are 0.
        var grants: [UInt64] = []
        var violation: String?
    }
}

extension ExplorerClient {
    /// Applies an action to the client's `LeaseMachine`, and returns the requests, grants and violation that result.
    mutating func take(_ action: Action, at tick: Int, _ scope: ExplorerScope, _ parameters: LeaseParameters) -> Step {
        var step = Step()
        switch action {
        case .asks(let hint):
            let token = fresh(scope)
            machine = LeaseMachine(parameters: parameters, firstRound: RoundID(UInt32(10 * attemptsLeft)))
            handle(.started(token: token, seed: 0), at: tick, scope, hint: hint, &step)
        case .follows:
            machine = LeaseMachine(parameters: parameters, firstRound: RoundID(UInt32(10 * attemptsLeft)))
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
        // This mutant counts validity from a tick after the enqueue request.
        if scope.mutant == .validFromHandover, Self.causesEnqueue(event, machine) { instant = Explorer.instant(tick + 1) }
        var effects: [LeaseEffect] = []
        machine.handle(event, at: instant, into: &effects)
        self.machine = machine
        for effect in effects {
            switch effect {
            case .send(let request, let nodes, let round):
                sentAt = tick
                if intrusion > 0 { intrusion = min(intrusion + 1, Self.intrusionLimit) }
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
                if intrusion == Self.intrusionLimit { step.violation = "a holder went on although another client had held the lock" }
                if let before, now >= before.validUntil { step.violation = "an extension was accepted after the old validity" }
            case .extensionFailed(.refused, _):
                // A holder in doubt may be told to stop needlessly, because a key also disappears when it expires. Only
                // a refusal by a quorum claims that the lock was taken away.
                if scope.mutant == nil, scope.losses == 0, self.machine?.lastTally?.isRefusedByQuorum == true {
                    step.violation = "a holder was told that its lock was taken away, and nobody had taken it"
                }
            case .failed, .extensionFailed, .mustStop, .lost, .raised:
                break
            }
        }
    }

    private static func causesEnqueue(_ event: LeaseEvent, _ machine: LeaseMachine) -> Bool {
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
        case .enqueue(let token, let ttl, let old, _):
            self.init(kind: .enqueue, node: node, round: round.number, attempt: token.low, fence: hint)
            former = old?.low
            self.ttl = ttl
        case .raise(let token, let fence):
            self.init(kind: .raise, node: node, round: round.number, attempt: token.low, fence: fence)
        case .extend(let token, _):
            self.init(kind: .extend, node: node, round: round.number, attempt: token.low)
        case .probeHolder: preconditionFailure("the clients here wait for the lock, so they do not look who has it")
        }
    }
}

extension ExplorerClient.Action {
    /// Returns this action with its node renumbered by a permutation.
    func permuted(_ places: [Int]) -> Self {
        switch self {
        case .hears(let vote, let node, let round): .hears(vote, node: places[node], round: round)
        case .takesOver(let attempt, let fence, let node): .takesOver(attempt: attempt, fence: fence, node: places[node])
        default: self
        }
    }
}
