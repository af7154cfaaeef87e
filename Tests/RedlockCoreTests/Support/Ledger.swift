import RedlockCore

/// Checks a `LeaseMachine` from outside: records every event and effect, and reports violations.
///
/// The ledger knows the guarantees of Protocol.md, but not how the machine implements them.
final class Ledger {
    let parameters: LeaseParameters
    private(set) var complaints: [String] = []
    private(set) var enqueues = 0, grants = 0, raises = 0, extensions = 0, losses = 0, retries = 0, expiries = 0, failures = 0

    private struct Round {
        let request: NodeRequest
        let startedAt: Instant
        var asked: NodeSet
        var votes: [NodeID: Vote] = [:]
        /// The largest fencing token of the votes that decided the round.
        var fence: UInt64?
    }

    private struct Key {
        var asked = NodeSet.empty
        /// The nodes that were sent a release for this token.
        var released = NodeSet.empty
    }

    private var rounds: [RoundID: Round] = [:]
    private var keys: [LockToken: Key] = [:]
    private var given: Set<LockToken> = []
    private var newest: [String: RoundID] = [:]
    private var validUntil: Instant?
    private var started = 0, answered = 0, wishes = 0, wishesAnswered = 0, stops = 0
    private var ended = false, isToldToStop = false, hasLostKey = false
    private var availability = NodeAvailability.everyone

    init(parameters: LeaseParameters) { self.parameters = parameters }

    private var majority: Int { (0...).first { 2 * $0 > parameters.quorum.nodes } ?? .max }

    /// A thirteenth and one percent, each rounded up, and two milliseconds.
    private static func drift(_ ttl: Nanoseconds) -> Nanoseconds { Nanoseconds((ttl.count + 12) / 13 + (ttl.count + 99) / 100 + 2_000_000) }

    private func demand(_ condition: Bool, _ what: @autoclosure () -> String) {
        if !condition, complaints.count < 3 { complaints.append(what()) }
    }

    /// Records an event before the machine handles it.
    func note(_ event: LeaseEvent, whileIdle: Bool) {
        switch event {
        case .started(let token, _):
            given.insert(token)
            if whileIdle { started += 1 }
        case .woke(let token), .handoverSuspected(_, let token), .subscribed(let token): given.insert(token)
        case .queuedLocally: if whileIdle { started += 1 }
        case .promotedToHead(let token): given.insert(token)
        case .voted(let node, let vote, let id):
            if validUntil != nil, vote == .refused || vote == .restored { hasLostKey = true }
            // Only the first answer of a node that was asked counts. A queued client may still get a handover later.
            guard let round = rounds[id], round.asked.contains(node) else { return }
            if case .enqueue = round.request, round.votes[node] == .refused, case .granted = vote { rounds[id]?.votes[node] = vote }
            if round.votes[node] == nil { rounds[id]?.votes[node] = vote }
            chooseFence(id)
        case .handedOver(let node, let token, let vote):
            guard let id = newest["acquire"], let round = rounds[id], case .enqueue(token, _, _, _) = round.request,
                round.asked.contains(node),
                round.votes[node] == nil || round.votes[node] == .refused
            else { return }
            rounds[id]?.votes[node] = vote
            chooseFence(id)
        case .extensionRequested, .raiseRequested: wishes += 1
        case .cancelled, .shutDown:
            // Cancelled before it began: that is answered too.
            if whileIdle { started += 1 }
        case .releaseRequested, .dropped, .nodeReturned: break
        }
    }

    private func chooseFence(_ id: RoundID) {
        let fences = (rounds[id]?.votes.values ?? [:].values).compactMap {
            if case .granted(let fence) = $0, fence > 0 { fence } else { nil }
        }
        if rounds[id]?.fence == nil, fences.count >= majority { rounds[id]?.fence = fences.max() }
    }

    /// Checks the effects and the machine's state after it has handled an event.
    func check(_ effects: [LeaseEffect], _ machine: LeaseMachine, availability: NodeAvailability = .everyone, at now: Instant) {
        self.availability = availability
        let wasEnded = ended
        for effect in effects {
            if wasEnded { demand(effect == .extensionFailed(.notHeld, requested: true), "after the end: \(effect.text)") }
            check(effect, machine, at: now)
        }
        ended = machine.isEnded
        if let holding = machine.holding {
            demand(now < holding.validUntil, "held past validity")
            demand(validUntil.map { holding.validUntil >= $0 } ?? true, "validity went back")
            demand(holding.validUntil == validUntil, "valid until \(holding.validUntil.text), as nobody was told")
            demand(grants == 1, "held without a grant")
        } else if validUntil != nil {
            demand(ended, "a lease vanished")
        }
    }

    private func check(_ effect: LeaseEffect, _ machine: LeaseMachine, at now: Instant) {
        switch effect {
        case .send(let request, let nodes, let id):
            demand(rounds[id] == nil, "round \(id.text) opened twice")
            demand(!nodes.isEmpty && nodes.isSubset(of: parameters.quorum.everyone), "\(effect.text)")
            rounds[id] = Round(request: request, startedAt: now, asked: nodes)
            checkSent(request, to: nodes, round: id, at: now)
        case .release(let token, let nodes, let until):
            // The next enqueue request may already have released the token on other nodes.
            let must = mayHold(token).subtracting(keys[token]?.released ?? .empty)
            demand(must.isSubset(of: nodes), "\(effect.text), but \(must.text) may hold it")
            demand(nodes.isSubset(of: keys[token]?.asked ?? .empty), "\(effect.text), which were never asked")
            demand(until > now, "\(effect.text) at \(now.text)")
            noteRelease(token, at: nodes)
        case .granted:
            answered += 1
            grants += 1
            checkGrant(machine, at: now)
        case .failed(let failure):
            answered += 1
            if failure == .expired { expiries += 1 }
            failures += 1
            demand(grants == 0, "failed after a grant")
        case .extended(let requested):
            if requested { wishesAnswered += 1 }
            extensions += 1
            checkExtension(at: now)
        case .raised:
            wishesAnswered += 1
            let votes = newest["common"].flatMap { rounds[$0]?.votes.values } ?? [:].values
            demand(votes.count { if case .granted = $0 { true } else { false } } >= majority, "raised without a quorum")
            demand(machine.holding.map { $0.fence > grantedFence } == true, "\(machine.text) after \(grantedFence)")
            grantedFence = machine.holding?.fence ?? 0
        case .extensionFailed(let failure, let requested):
            if requested { wishesAnswered += 1 }
            demand(failure != .refused || wasTaken, "\(effect.text), and no majority refused")
        case .mustStop:
            stops += 1
            isToldToStop = true
            demand(stops == 1 && grants == 1, "told to stop \(stops) times")
        case .lost:
            losses += 1
            demand(losses == 1 && grants == 1, "lost \(losses) times")
            demand(isToldToStop, "lost without being told to stop")
            demand(wasTaken || validUntil.map { now >= $0 } ?? false, "lost while valid")
        }
    }

    private func checkSent(_ request: NodeRequest, to nodes: NodeSet, round: RoundID, at now: Instant) {
        switch request {
        case .acquire(let token, let ttl, let fencing):
            demand(keys[token] == nil, "\(token.letter) used for two attempts")
            demand(given.contains(token), "\(token.letter) came from nowhere")
            demand(
                nodes == parameters.quorum.everyone.intersection(availability.canAttempt).intersection(availability.votingNodes)
                    && ttl == parameters.ttl
                    && fencing == parameters.fencing,
                "\(request.text) to \(nodes.text)")
            demand(grants == 0 && validUntil == nil, "acquires again after the grant")
            if newest["acquire"] != nil { retries += 1 }
            newest["acquire"] = round
        case .enqueue(let token, let ttl, let old, let fencing):
            enqueues += 1
            demand(parameters.queues && keys[token] == nil && given.contains(token), "\(request.text)")
            // An enqueue request may skip nodes where it would displace the holder.
            demand(
                nodes.isSubset(of: parameters.quorum.everyone.intersection(availability.reachable).intersection(availability.votingNodes))
                    && nodes.count >= majority
                    && [parameters.ttl, parameters.reservationTTL].contains(ttl) && fencing == parameters.fencing,
                "\(request.text) to \(nodes.text)")
            demand(grants == 0 && validUntil == nil, "enqueues after the grant")
            if let old { noteRelease(old, at: nodes.intersection(keys[old]?.asked ?? .empty)) }
            newest["acquire"] = round
        case .raise(let token, let fence) where grants > 0:
            // A fencing token that the lease shares with other leases of its holder.
            demand(fence > grantedFence && !isToldToStop && keys[token]?.released.isEmpty == true, "\(request.text)")
            newest["common"] = round
        case .raise(let token, let fence):
            raises += 1
            let acquire = acquired
            demand(parameters.fencing && acquire.fence == fence && acquire.granted.count >= majority, "\(request.text)")
            demand(keys[token]?.released.isEmpty == true, "\(request.text) after its release")
            newest["raise"] = round
        case .extend(let token, _):
            demand(validUntil.map { now < $0 } ?? false, "extends what is not valid")
            demand(!isToldToStop, "extends after telling the holder to stop")
            demand(keys[token]?.released.isEmpty == true, "\(request.text)")
            newest["extend"] = round
        case .probeHolder:
            return demand(grants == 0 && validUntil == nil, "looks who has its own lock")
        }
        guard let token = request.token else { return }
        keys[token, default: Key()].asked = keys[token, default: Key()].asked.union(nodes)
    }

    private func noteRelease(_ token: LockToken, at nodes: NodeSet) {
        demand(keys[token]?.released.isDisjoint(with: nodes) == true, "\(token.letter) released twice")
        let released = keys[token]?.released ?? .empty
        keys[token]?.released = released.union(nodes)
    }

    /// The newest acquire round: who granted it, the largest counter among them and who proposed that.
    private var acquired: (token: LockToken?, startedAt: Instant, granted: NodeSet, fence: UInt64, holders: NodeSet) {
        guard let round = newest["acquire"].flatMap({ rounds[$0] }) else { return (nil, .ms(0), .empty, 0, .empty) }
        let grants = round.votes.compactMap { node, vote -> (NodeID, UInt64)? in
            guard case .granted(let fence) = vote, !parameters.fencing || fence > 0 else { return nil }
            return (node, fence)
        }
        let fence = round.fence ?? grants.map(\.1).max() ?? 0
        return (round.request.token, round.startedAt, NodeSet(grants.map(\.0)), fence, NodeSet(grants.filter { $0.1 == fence }.map(\.0)))
    }

    /// What phase 2 stores, if the newest acquire came to it.
    private var agreed: UInt64? {
        guard let id = newest["raise"], let acquire = newest["acquire"], id.number > acquire.number,
            case .raise(_, let fence)? = rounds[id]?.request
        else { return nil }
        return fence
    }

    private var grantedFence: UInt64 = 0

    private func checkGrant(_ machine: LeaseMachine, at now: Instant) {
        let acquire = acquired
        let end = acquire.startedAt + (parameters.ttl - Self.drift(parameters.ttl))
        if case .enqueue(_, let ttl, _, _)? = newest["acquire"].flatMap({ rounds[$0] })?.request {
            demand(ttl == parameters.ttl, "granted a reservation")
        }
        demand(started == 1 && grants == 1, "granted \(grants) times to \(started)")
        demand(acquire.granted.count >= majority, "granted by \(acquire.granted.text) of \(parameters.quorum.nodes)")
        demand(now < end, "granted at \(now.text), valid until \(end.text)")
        demand(
            machine.holding?.validUntil == end && machine.holding?.token == acquire.token, "valid until \(machine.text), not \(end.text)")
        if parameters.fencing {
            var holders = acquire.holders
            if let id = newest["raise"], agreed != nil, let round = rounds[id] {
                for (node, vote) in round.votes { if case .granted = vote { holders.insert(node) } }
            }
            demand(holders.count >= majority, "fence \(acquire.fence) is on \(holders.text) only")
            demand(machine.holding?.fence == acquire.fence && acquire.fence > 0, "fence \(machine.text), not \(acquire.fence)")
        }
        grantedFence = parameters.fencing ? acquire.fence : 0
        validUntil = end
    }

    private func checkExtension(at now: Instant) {
        guard let old = validUntil, let round = newest["extend"].flatMap({ rounds[$0] }), case .extend(_, let ttl) = round.request else {
            return demand(false, "extended out of nothing")
        }
        let granted = round.votes.values.filter { if case .granted = $0 { true } else { false } }
        demand(granted.count >= majority, "extended by \(granted.count) of \(parameters.quorum.nodes)")
        demand(now < old, "extended at \(now.text), valid until \(old.text)")
        demand(!isToldToStop, "extended after telling the holder to stop")
        validUntil = max(old, round.startedAt + (ttl - Self.drift(ttl)))
    }

    /// A majority refused the newest extension, or a node had lost the key. `ExtendExhaustiveTests` knows when that is enough.
    private var wasTaken: Bool {
        guard let round = newest["extend"].flatMap({ rounds[$0] }) else { return false }
        return hasLostKey || round.votes.values.count { $0 == .refused } >= majority
    }

    /// Every node that was asked to set or keep this token and has not refused all of it.
    private func mayHold(_ token: LockToken) -> NodeSet {
        rounds.values.reduce(NodeSet.empty) { found, round in
            switch round.request {
            case .acquire(token, _, _), .extend(token, _): break
            case .enqueue(token, _, _, _): return found.union(round.asked)
            default: return found
            }
            let refused = NodeSet(round.votes.filter { $0.value == .refused }.map(\.key))
            return found.union(round.asked.subtracting(refused))
        }
    }

    /// Runs the final checks after the machine has ended.
    func close() {
        demand(ended, "never ended")
        demand(answered == started, "\(started) asked, \(answered) answered")
        demand(wishes == wishesAnswered, "\(wishes) extensions asked for, \(wishesAnswered) answered")
        for (token, key) in keys { demand(mayHold(token).isSubset(of: key.released), "\(token.letter) was never released at some nodes") }
    }
}

extension NodeRequest {
    var token: LockToken? {
        switch self {
        case .acquire(let token, _, _), .enqueue(let token, _, _, _), .raise(let token, _), .extend(let token, _): token
        case .probeHolder: nil
        }
    }
}
