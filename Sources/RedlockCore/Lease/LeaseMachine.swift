/// One lease, from the request to its end (Protocol.md#client-states). It decides everything and does nothing.
///
/// A plain value without a clock, randomness or I/O. `handle` takes one event and its time, and adds what must be done to a list.
/// The driver calls it with `.woke` at `wakeAt`.
package struct LeaseMachine: Hashable, Sendable {
    package private(set) var parameters: LeaseParameters
    package internal(set) var state: State = .idle
    package internal(set) var attempts = 0
    /// The votes that decided the last attempt, for reports.
    package internal(set) var lastTally: VotingRound?
    /// Why the last complete attempt failed.
    package internal(set) var lastFailure: AcquireFailure?

    /// The first of its process that waits for this lock.
    var isHeadOfLocalQueue = false
    /// Too few nodes can vote. Noted only if the call has a limit for that.
    package internal(set) var outage: Outage?
    /// When a quorum last answered a request for a place in line, or when the first of these was sent. In a queue: when it last looked ahead.
    var heardAt = Instant.distantPast
    var jitter = Jitter(seed: 0)
    /// The number of the next round. A machine that replaces this one continues from it.
    package private(set) var nextNumber: RoundID

    /// - Parameter firstRound: the number of the first round. Machines that share a queue of replies must not use the same numbers.
    package init(terms: LeaseParameters, firstRound: RoundID = RoundID(0)) {
        self.parameters = terms
        self.nextNumber = firstRound
    }

    /// Sets the number of the first round, before the machine begins.
    package mutating func begin(at firstRound: RoundID) {
        guard case .idle = state else { return }
        nextNumber = firstRound
    }

    /// Lets the wait for the lock last until `instant` at least.
    mutating func giveUp(notBefore instant: Instant) {
        parameters.giveUpAt = parameters.giveUpAt.map { max($0, instant) }
    }

    mutating func giveUp(at instant: Instant) { parameters.giveUpAt = instant }

    /// Turns the lease into that of a caller that does not wait, with the time of one attempt to break a tie.
    mutating func stopWaiting() {
        parameters.waits = false
        parameters.queues = false
        isHeadOfLocalQueue = false
        parameters.giveUpAt = parameters.giveUpAt.map { $0 + parameters.attemptTimeout }
    }

    package enum State: Hashable, Sendable {
        /// Made, not asked for. Can transition to: voting, queued, backingOff, ended.
        case idle
        /// Waiting for votes. Can transition to: raising, held, looking, queued, backingOff, ended.
        case voting(Attempt)
        /// A quorum granted the lock, and now stores its fencing token. Can transition to: held, looking, queued, backingOff, ended.
        case raising(Attempt, VotingRound)
        /// An attempt came away empty. Looks whether anybody has the lock. Can transition to: backingOff, ended.
        case probingHolders(HolderProbe)
        /// An attempt failed and was undone. Can transition to: voting, inLine, looking, backingOff, ended.
        case backingOff(until: Instant)
        /// Waits until the lane calls it up to stand in line at the nodes. Can transition to: inLine, backingOff, ended.
        case queuedLocally
        /// In line at the nodes, which hand the lock over one by one. Can transition to: inLine, raising, held, looking, backingOff, ended.
        case queuedAtNodes(QueueEntry)
        /// Held, perhaps while an extension is under way. Can transition to: held, ended.
        case held(Holding)
        /// Final.
        case ended(End)
    }

    package enum End: Hashable, Sendable { case released, lost, notObtained(AcquireFailure) }

    /// One attempt, with its own token.
    package struct Attempt: Hashable, Sendable {
        package let token: LockToken
        package let validUntil: Instant
        package internal(set) var deadline: Instant
        /// The attempt has less time than usual, because the wait for the lock ends.
        let isCutShort: Bool
        package var round: VotingRound
    }

    /// When a grant is useless, because the holder would have to stop at once.
    func usableUntil(_ attempt: Attempt) -> Instant { attempt.validUntil - parameters.safetyMargin }

    /// A place in line at the nodes. It is taken anew now and then, each time with another token.
    package struct QueueEntry: Hashable, Sendable {
        package internal(set) var attempt: Attempt
        /// The token that had the place before.
        let former: LockToken?
        /// How many times in a row some nodes had handed the lock over, and not enough of them.
        let splits: Int
        /// How long the first answer took.
        var roundTrip: Nanoseconds?
    }

    package struct Holding: Hashable, Sendable {
        package let token: LockToken
        package internal(set) var fence: UInt64
        package let since: Instant
        package internal(set) var validUntil: Instant
        /// When the holder is told to stop, before `validUntil`.
        package internal(set) var stopAt: Instant
        /// The nodes that may store the key, and the longest ttl they may have got.
        var mayHold: NodeSet
        var failedExtensions = 0
        var longestTTL: Nanoseconds
        var extendAt: Instant?
        /// When to store the key again because a node lacks it, if no extension comes before.
        var restoreAt = Instant.distantFuture
        var continuity: KeyContinuity
        /// The holder was told to stop. The lease is never extended after that.
        package internal(set) var isToldToStop = false
        var pending: Extension?
    }

    /// An extension under way, or a larger fencing token.
    struct Extension: Hashable, Sendable {
        let startedAt: Instant
        let ttl: Nanoseconds
        /// The fencing token to store; 0 for an extension.
        var fence: UInt64 = 0
        var deadline: Instant
        let requested: Bool
        var round: VotingRound
    }

    /// One event's circumstances, and what comes of it.
    struct Step {
        let now: Instant
        let availability: NodeAvailability
        var effects: [LeaseEffect]
    }

    /// Applies `event` at `now`, which must be read after what the event reports. This is the only entry.
    ///
    /// - Parameter reach: the nodes that take requests now. The others are not asked, and count as down.
    @discardableResult
    package mutating func handle(
        _ event: LeaseEvent, at now: Instant, availability: NodeAvailability = .everyone, into effects: inout [LeaseEffect]
    ) -> Status {
        let before = state.mark
        let firstNew = effects.count
        var step = Step(now: now, availability: availability, effects: [])
        swap(&step.effects, &effects)
        // Time ends a lease, whatever the event is. The code below never sees a lease that is over.
        if before.kind == .held, now >= before.validUntil, case .held(let holding) = state { lose(holding, &step) }
        switch event {
        case .started(let token, let seed): start(token, seed: seed, &step)
        case .queuedLocally(let seed): queueLocally(seed: seed)
        case .promotedToHead(let fresh): promoteToHead(fresh, &step)
        case .handedOver(let node, let token, let vote): receiveHandover(from: node, token, vote, &step)
        case .voted(let node, let vote, let round): count(vote, of: node, in: round, &step)
        case .woke(let fresh): wake(fresh, &step)
        case .nodeReturned(let restoreAt): plan(toStoreAt: restoreAt)
        case .extensionRequested(let ttl): requestExtension(to: ttl, &step)
        case .raiseRequested(let fence): requestRaise(to: fence, &step)
        case .releaseRequested: release(&step)
        case .cancelled: cancel(&step)
        case .shutDown: shutDown(&step)
        }
        swap(&step.effects, &effects)
        checkInvariants(before: before, after: state.mark, of: event, now: now, newEffects: effects[firstNew...])
        return status
    }

    /// Everything the driver needs after an event. A machine is large, and each separate access may copy it.
    package struct Status: Hashable, Sendable {
        /// When to call with `.woke`, if nothing happens before.
        package var wakeAt: Instant?
        /// The round whose answers still matter.
        package var openRound: RoundID?
        package var isEnded = false
        /// Whether an extension is under way. A second one must wait.
        package var isExtending = false
        /// Whether the next attempt begins at `wakeAt`.
        package var isBackingOff = false
        /// Whether the lease waits to be called up.
        package var isQueuedLocally = false
        package var isHeld = false
    }

    package var status: Status {
        var status = state.status
        if status.isQueuedLocally {
            status.wakeAt =
                parameters.waitingForNodes == nil ? parameters.giveUpAt : min(parameters.giveUpAt ?? .distantFuture, nextHealthReview)
        }
        return status
    }
    package var wakeAt: Instant? { status.wakeAt }

    /// The lease while it is held. To know whether it is valid, compare a fresh clock: `now < validUntil`.
    package var holding: Holding? {
        if case .held(let holding) = state { holding } else { nil }
    }

    package var isEnded: Bool { status.isEnded }
    package var isExtending: Bool { status.isExtending }
    package func isOpen(_ round: RoundID) -> Bool { status.openRound == round }

    /// The request of an open round, to send it again to a node that forgot the script.
    package func request(ofRound round: RoundID) -> NodeRequest? {
        guard isOpen(round) else { return nil }
        switch state {
        case .voting(let attempt): return .acquire(token: attempt.token, ttl: parameters.ttl, fencing: parameters.fencing)
        case .queuedAtNodes(let place):
            return .enqueue(token: place.attempt.token, ttl: parameters.ttl, insteadOf: place.former, fencing: parameters.fencing)
        case .raising(let attempt, _): return .raise(token: attempt.token, fence: attempt.round.fence)
        case .held(let holding): return holding.pending?.request(with: holding.token)
        case .probingHolders: return .probeHolder
        case .idle, .backingOff, .queuedLocally, .ended: return nil
        }
    }

    /// Counts a vote if its round is still open, and acts on the result.
    mutating func count(_ vote: Vote, of node: NodeID, in id: RoundID, _ step: inout Step) {
        switch state {
        case .voting(var attempt) where attempt.round.id == id:
            attempt.round.record(vote, from: node)
            decide(attempt, &step)
        case .queuedAtNodes(var place) where place.attempt.round.id == id:
            if place.roundTrip == nil { place.roundTrip = step.now - start(of: place.attempt) }
            place.attempt.round.record(vote, from: node)
            decide(place, &step)
        case .raising(let attempt, var round) where round.id == id:
            round.record(vote, from: node)
            decide(attempt, raising: round, &step)
        case .probingHolders(var look) where look.round == id:
            look.record(vote, from: node)
            decide(look, &step)
        case .held(var holding):
            learn(vote, of: node, in: id, &holding, at: step.now)
            guard var pending = holding.pending, pending.round.id == id else {
                state = .held(holding)
                return
            }
            pending.round.record(vote, from: node)
            holding.pending = pending
            decide(pending, of: holding, &step)
        default:
            // Its round is over.
            learnLate(vote, of: node, in: id)
        }
    }

    /// A deadline has come. The state says which.
    private mutating func wake(_ fresh: LockToken, _ step: inout Step) {
        switch state {
        case .voting(let attempt) where step.now >= attempt.deadline, .raising(let attempt, _) where step.now >= attempt.deadline:
            timeOut(attempt, &step)
        case .probingHolders(let look) where step.now >= look.deadline:
            backOff(orEndWith: .contended, &step)
        case .backingOff(let until) where step.now >= until:
            tryAgain(fresh, &step)
        case .queuedLocally:
            followNodeHealth(&step)
            guard let giveUpAt = parameters.giveUpAt, step.now >= giveUpAt else { return }
            let lacksNodes = isInOutage(step) || step.availability.reachable.count < parameters.quorum.needed
            end(lacksNodes ? .unreachable : .contended, &step)
        case .queuedAtNodes(let place) where step.now >= place.attempt.deadline:
            renew(place, fresh, &step)
        case .held(let holding):
            wake(holding, &step)
        default:
            break  // woken early, or for something that has since been overtaken
        }
    }

    /// Opens a round. With too few nodes for a quorum it asks nobody, and is lost at once.
    mutating func openRound(asking nodes: NodeSet, fenced: Bool = false, isInWaitQueue: Bool = false) -> VotingRound {
        VotingRound(
            id: takeNumber(), quorum: parameters.quorum, asked: nodes.count < parameters.quorum.needed ? .empty : nodes, fenced: fenced,
            isInWaitQueue: isInWaitQueue)
    }

    /// The number of a new message. Everything that a lease sends has one, so that no answer is taken for another's.
    package mutating func takeNumber() -> RoundID {
        defer { nextNumber = nextNumber.next }
        return nextNumber
    }
}

extension LeaseMachine.State {
    var status: LeaseMachine.Status {
        switch self {
        case .idle: LeaseMachine.Status()
        case .voting(let attempt): LeaseMachine.Status(wakeAt: attempt.deadline, openRound: attempt.round.id)
        case .raising(let attempt, let round): LeaseMachine.Status(wakeAt: attempt.deadline, openRound: round.id)
        case .probingHolders(let look): LeaseMachine.Status(wakeAt: look.deadline, openRound: look.round)
        case .backingOff(let until): LeaseMachine.Status(wakeAt: until, isBackingOff: true)
        case .queuedLocally: LeaseMachine.Status(isQueuedLocally: true)
        case .queuedAtNodes(let place): LeaseMachine.Status(wakeAt: place.attempt.deadline, openRound: place.attempt.round.id)
        case .held(let holding):
            LeaseMachine.Status(
                wakeAt: min(
                    holding.isToldToStop ? holding.validUntil : min(holding.stopAt, holding.validUntil),
                    holding.pending?.deadline ?? .distantFuture,
                    holding.pending == nil ? holding.nextRound : .distantFuture),
                openRound: holding.pending?.round.id, isExtending: holding.pending != nil, isHeld: true)
        case .ended: LeaseMachine.Status(isEnded: true)
        }
    }
}
