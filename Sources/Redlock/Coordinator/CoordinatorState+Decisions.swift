import DequeModule
import Logging
import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// Lets leases act, and carries out what they decide.
extension CoordinatorState {
    // MARK: When it acts

    /// Begins the lease's next attempt, or postpones it until the nodes keep up. So an attempt's time is spent on the way to the nodes, and not
    /// in their queues.
    mutating func attempt(_ record: LeaseRecord, at now: Instant) {
        if leases.postponed.isEmpty, nodeGroup.takesAttempts(at: now) { return beginAttempt(record, at: now) }
        leases.postpone(record)
    }

    /// Begins postponed attempts while the nodes keep up, the oldest first.
    mutating func beginPostponedAttempts() {
        guard !leases.postponed.isEmpty else { return }
        var now = environment.now()
        let end = now + RequestQueue.longestTick
        while now < end, nodeGroup.takesAttempts(at: now), let record = leases.postponed.popFirst() {
            beginAttempt(record, at: now)
            now = environment.now()
        }
    }

    private mutating func beginAttempt(_ record: LeaseRecord, at now: Instant, availability: NodeAvailability? = nil) {
        let token = tokens.next()
        let isFirst = record.runtime.machine.attempts == 0
        step(record, isFirst ? .started(token: token, seed: jitter.next()) : .woke(fresh: token), at: now, availability: availability)
    }

    /// A deadline of this lease has come.
    mutating func wake(_ record: LeaseRecord, at now: Instant) {
        record.runtime.dropReleases(at: now)
        deliverDueGrants(to: record, at: now)
        if record.runtime.isBehindFirstAttempt {
            guard now >= record.waitsUntil else { return leases.plan(record) }
            // Nobody knows yet whether the lock is taken, so the call must not give up without asking the nodes.
            leases.firstAttempts.removeFollower(record)
            attempt(record, at: now)
        } else if record.runtime.isPostponed {
            guard now >= record.latestStart else { return leases.plan(record) }
            leases.postponed.remove(record)
            // If the nodes are still behind, this attempt asks none of them and fails. One more request would delay the answers to others.
            beginAttempt(record, at: now, availability: nodeGroup.takesAttempts(at: now) ? nil : .nobody)
        } else if let wakeAt = record.runtime.wakeAt, now >= wakeAt {
            if record.runtime.status.isBackingOff { return attempt(record, at: now) }
            step(record, .woke(fresh: tokens.next()), at: now, availability: availability(ofQueued: record, at: now))
        } else {
            leases.plan(record)
        }
    }

    /// Nodes may fail for one lock alone, for example if the user may not write its key. A lease that waits behind another one asks no node
    /// itself, so if it gives up meanwhile, it does so for the same reason.
    ///
    /// - Returns: nil if the nodes' health says all.
    private mutating func availability(ofQueued record: LeaseRecord, at now: Instant) -> NodeAvailability? {
        guard record.runtime.status.isQueuedLocally, let first = leases.first(in: record.key)?.runtime.machine, first.isCutOff else {
            return nil
        }
        // Answers that were only lost say nothing about the nodes now.
        guard first.lastTally?.failed.isEmpty == false else { return nil }
        nodeGroup.update(at: now)
        return nodeGroup.health.outageSince == nil ? .nobody : nil
    }

    /// Begins the next extension of leases that want one, and calls up the next ones in line.
    mutating func letFollowersGoOn() {
        while true {
            if let record = leases.finishedFirstAttempts.popFirst() {
                resumeFollowers(of: record, at: environment.now())
            } else if let record = leases.nextFollower() {
                let now = environment.now()
                if record.runtime.status.isQueuedLocally { promoteToHead(record, at: now) } else { beginExtension(record, at: now) }
            } else {
                return
            }
        }
    }

    /// Resumes the calls that waited for the result of this lease's first attempt.
    private mutating func resumeFollowers(of first: LeaseRecord, at now: Instant) {
        let isTaken = first.runtime.heldSince != nil || leases.first(in: first.key) != nil
        if isTaken {
            for record in leases.firstAttempts.removeFollowers(of: first.key) { step(record, .queuedLocally(seed: jitter.next()), at: now) }
        } else if first.runtime.machine.lastFailure == .unreachable {
            // One after the other, each call would wait for the timeouts of all calls before it.
            for record in leases.firstAttempts.removeFollowers(of: first.key) { attempt(record, at: now) }
        } else if let record = leases.firstAttempts.promoteFollower(of: first.key) {
            attempt(record, at: now)
        }
    }

    private mutating func promoteToHead(_ record: LeaseRecord, at now: Instant) {
        guard !closing.hasBegun else { return }
        nodeGroup.handovers.open(on: coordinator)
        let nodeClock = nodeGroup.clockOffset ?? Nanoseconds(1_000) * environment.wallClock() - (now - Instant(nanoseconds: 0))
        record.runtime.waitsSince = (record.startedAt + nodeClock - Instant(nanoseconds: 0)).wholeMilliseconds
        step(record, .promotedToHead(fresh: tokens.next()), at: now)
    }

    /// Starts the next waiting extension, unless one is under way.
    mutating func beginExtension(_ record: LeaseRecord, at now: Instant) {
        guard let next = record.runtime.extenders.first, !record.runtime.status.isExtending else { return }
        step(record, next.change, at: now)
    }

    // MARK: What it decides

    /// Tells a lease what has happened, and carries out what it decides. Part of a tick, which writes the requests.
    ///
    /// - Parameter reach: which nodes may be asked, if not all that can.
    mutating func step(_ record: LeaseRecord, _ event: LeaseEvent, at now: Instant, availability: NodeAvailability? = nil) {
        guard record.runtime.isOpen else { return }
        nodeGroup.update(at: now)
        effects.removeAll(keepingCapacity: true)
        var availability = availability ?? nodeGroup.availability
        if let since = availability.outageSince { availability.outageSince = max(since, record.requestedAt) }
        record.runtime.apply(event, at: now, availability: availability, into: &effects)
        for index in effects.indices { perform(effects[index], of: record, at: now) }
        if record.runtime.status.isEnded {
            if let since = record.runtime.heldSince { observer?.ended(since: since, at: now) }
            if record.runtime.releases.isEmpty { record.runtime.finishReleasing() }
            while !record.runtime.extenders.isEmpty { record.runtime.finishExtending(.failure(error(.notHeld, record, at: now))) }
        }
        if let length = leases.settle(record) { observer?.note(.joinedWaitQueue(length: length)) }
    }

    private mutating func perform(_ effect: LeaseEffect, of record: LeaseRecord, at now: Instant) {
        switch effect {
        case .send(let request, let nodes, let round):
            switch request {
            // Not counted as attempts to get the lock. A holder raises its token too, if it has several locks: then all get the same one.
            case _ where record.runtime.status.isHeld, .probeHolder: break
            case .raise:
                coordinator.statistics.withLock { $0.raised += 1 }
                observer?.note(.raised)
            default:
                record.runtime.blocked = .empty
                record.journal?.note("attempt", at: now)
            }
            send(request, to: nodes, round: round, of: record, at: now)
        case .release(let token, let nodes, let until):
            deleteKey(with: token, of: record, at: nodes, until: until, now: now)
        case .granted:
            coordinator.statistics.withLock { $0.granted += 1 }
            if let holding = record.runtime.machine.holding { record.hold(holding) }
            leases.hold(record, since: now)
            observer?.acquired(record, at: now)
            record.runtime.acquirer.take()?.resume(returning: .success(()))
        case .failed(let failure):
            observer?.acquired(record, failure: closing.hasBegun ? .shutDown : failure.code, at: now)
            record.runtime.acquirer.take()?.resume(returning: .failure(error(failure, record, at: now)))
        case .extended(let requested):
            coordinator.statistics.withLock { $0.extended += 1 }
            observer?.note(.extended(left: record.validUntil - now))
            if let holding = record.runtime.machine.holding { record.hold(holding) }
            record.runtime.lastExtensionFailure = nil
            if requested { record.runtime.finishExtending(.success(())) }
        case .raised:
            if let holding = record.runtime.machine.holding { record.hold(holding) }
            record.runtime.finishExtending(.success(()))
        case .extensionFailed(let failure, let requested):
            if failure != .notHeld && failure != .underWay {
                coordinator.statistics.withLock { $0.failedExtensions += 1 }
                observer?.note(.extensionFailed(failure))
                record.runtime.lastExtensionFailure = failure
            }
            // Another client may already hold the lock, so the lease must not look valid to its holder.
            if failure == .refused { record.end(.lost) }
            if requested { record.runtime.finishExtending(.failure(error(failure, record, at: now))) }
        case .mustStop:
            if record.phase == .held { record.end(.mustStop) }
            let pause = pauses.pause(over: record.stopAt, ttl: record.ttl, at: now)
            let loss = closing.hasBegun ? .shutDown : nodeGroup.loss(of: record, after: pause, at: now)
            observer?.note(.lost(loss))
            record.tell(loss, closing.hasBegun ? record.shutDownError : nodeGroup.error(.lost, record, at: now).adding("\(loss)"))
            if record.runtime.isRefused { noteLoss(of: record) }
        case .lost:
            if record.phase != .released { record.end(.lost) }
            if !record.runtime.isRefused { noteLoss(of: record) }
        }
    }

    /// A body that ignores cancellation goes on, and its caller learns of the loss only when it ends.
    private func noteLoss(of record: LeaseRecord) {
        coordinator.statistics.withLock { $0.lost += 1 }
        guard record.phase != .released else { return }
        logger.log(
            .warning, "a lease ended before its holder released it; another client may work at the same time",
            resource: record.resource, reason: "\(record.loss ?? .notExtended)")
    }

    private func error(_ failure: AcquireFailure, _ record: LeaseRecord, at now: Instant) -> RedlockError {
        if closing.hasBegun { return record.shutDownError }
        guard failure == .contended else { return nodeGroup.error(failure.code, record, at: now) }
        let first = leases.first(in: record.key)?.runtime
        let isBlocked = record.runtime.blocked.union(first?.blocked ?? .empty).count > configuration.quorum.spare
        return nodeGroup.error(.contended, record, heldBy: record.runtime.rival ?? first?.rival, forEver: isBlocked, at: now)
    }

    private func error(_ failure: ExtensionFailure, _ record: LeaseRecord, at now: Instant) -> RedlockError {
        if closing.hasBegun { return record.shutDownError }
        let error = nodeGroup.error(failure.code, record, at: now)
        return failure == .refused ? error.adding("\(LeaseLoss.refused)") : error
    }

    // MARK: Sending

    private mutating func send(_ request: NodeRequest, to nodes: NodeSet, round: RoundID, of record: LeaseRecord, at now: Instant) {
        guard let id = record.runtime.id else { return }
        nodeGroup.capacity -= 1
        nodeGroup.shortenReplacementTimeout(to: record.runtime.machine.parameters.attemptTimeout / 4)
        if case .enqueue(_, let ttl, let old, _) = request {
            // Tells who has the lock, for the error if the wait is in vain.
            let look = NodeTicket(.probeHolder, lease: id, round: record.runtime.machine.takeNumber().number)
            addToBatch(.probeHolder, of: record, to: NodeSet(nodes.prefix(1)), look)
            if let old {
                // Given back by the same request.
                let until = record.runtime.machine.releaseDeadline(ttl: ttl, at: now)
                let pending = PendingRelease(
                    token: old, number: round, to: nodes, confirmedBy: until, until: until, quorum: configuration.quorum)
                leases.owe(pending, of: record)
            }
        }
        addToBatch(
            request, of: record, to: nodes, NodeTicket(request.ticketKind(isShared: record.isShared), lease: id, round: round.number))
    }

    mutating func addToBatch(
        _ request: NodeRequest, of record: LeaseRecord, as form: CommandBatch.ScriptForm = .digest, to nodes: NodeSet, _ ticket: NodeTicket
    ) {
        // One hint for all nodes, so that they propose the same.
        let hint = ticket.kind == .fencedAcquire || ticket.kind == .fencedEnqueue ? environment.wallClock() : 0
        // A counter expires, or is lost in a restart. What is held for a minute may be held for weeks.
        let fence = record.fence > 0 && record.runtime.isHeld(for: .seconds(60), at: environment.now()) ? record.fence : 0
        func add(to nodes: NodeSet, at place: QueuePosition? = nil) {
            guard !nodes.isEmpty else { return }
            nodeGroup.batch.append(
                request, key: record.key, isShared: record.isShared, fences: configuration.fences, hint: hint,
                fence: fence, at: place, as: form, to: nodes, ticket)
        }
        guard ticket.kind.isEnqueue, var place = place(of: record) else { return add(to: nodes) }
        add(to: nodes.subtracting(nodeGroup.handovers.subscribed), at: place)
        place.listens = true
        add(to: nodes.intersection(nodeGroup.handovers.subscribed), at: place)
    }

    /// The place of a lease that stands or stood in line at the nodes.
    private func place(of record: LeaseRecord) -> QueuePosition? {
        guard let id = record.runtime.id, let since = record.runtime.waitsSince else { return nil }
        return QueuePosition(inbox: nodeGroup.handovers.id, lease: id, since: since)
    }

    // MARK: Releases

    /// Releases belong to the lane, and not to the caller. They continue until the nodes have answered or the keys have expired. A cancelled
    /// task or a lost connection does not change that.
    private mutating func deleteKey(with token: LockToken, of record: LeaseRecord, at recipients: NodeSet, until: Instant, now: Instant) {
        // Nothing can be sent any more, so the key expires.
        guard !closing.isOver else { return record.runtime.finishReleasing() }
        var pending = PendingRelease(
            token: token, number: record.runtime.machine.takeNumber(), to: recipients, confirmedBy: now + configuration.attemptTimeout,
            until: until, quorum: configuration.quorum)
        pending.wasHeld = record.runtime.heldSince != nil
        leases.owe(pending, of: record)
        addToBatch(pending, of: record, to: recipients)
    }

    mutating func addToBatch(
        _ pending: PendingRelease, of record: LeaseRecord, as form: CommandBatch.ScriptForm = .digest, to recipients: NodeSet
    ) {
        let reached = recipients.intersection(nodeGroup.up)
        guard let id = record.runtime.id, !reached.isEmpty else { return }
        nodeGroup.batch.append(
            releaseOf: pending.token, standingAs: place(of: record)?.member, keepingFor: pending.wasHeld ? rest(of: record) : .zero,
            key: record.key, isShared: record.isShared, as: form, to: reached,
            NodeTicket(.release, lease: id, round: pending.number.number))
    }

    /// How long the nodes keep the key of a released lock, because it has to stay taken for some time after the grant.
    private func rest(of record: LeaseRecord) -> Nanoseconds {
        guard record.atLeast > .zero, !record.runtime.isUnused, let since = record.runtime.heldSince else { return .zero }
        let rest = since + record.atLeast - environment.now()
        return rest > .zero ? rest + configuration.drift.drift(over: rest) : .zero
    }
}

extension NodeRequest {
    fileprivate func ticketKind(isShared: Bool) -> NodeTicket.Kind {
        switch self {
        case .acquire where isShared: .acquireShared
        case .acquire(_, _, let fencing): fencing ? .fencedAcquire : .acquire
        case .enqueue(_, _, _, let fencing): fencing ? .fencedEnqueue : .enqueue
        case .raise: .raise
        case .extend: .extend
        case .probeHolder: .probeHolder
        }
    }
}
