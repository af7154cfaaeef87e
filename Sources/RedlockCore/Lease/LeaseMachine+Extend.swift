/// Extending a held lease, and losing it (Protocol.md#client-states).
///
/// An extension is a round like an attempt, with the lease's token. It counts only if a quorum confirms it before the
/// old validity ends (C6). A failed extension changes nothing, and is retried while there is time. If none succeeds,
/// the holder is told to stop one safety margin before the lease is lost.
extension LeaseMachine {
    // MARK: Beginning a round

    mutating func requestExtension(to ttl: Nanoseconds, _ step: inout Step) {
        guard let holding = holdingToChange(&step) else { return }
        extend(holding, to: ttl, requested: true, &step)
    }

    /// Stores a larger fencing token on a quorum before the holder may use it. The lease's validity does not change.
    mutating func requestRaise(to fence: UInt64, _ step: inout Step) {
        guard var holding = holdingToChange(&step) else { return }
        let round = openRound(asking: holding.mayHold.intersection(step.availability.reachable))
        let deadline = min(step.now + parameters.attemptTimeout, holding.validUntil)
        let pending = Extension(startedAt: step.now, ttl: .zero, fence: fence, deadline: deadline, round: round, requested: true)
        guard round.outcome == .pending else { return fail(pending, of: holding, &step) }
        holding.pending = pending
        state = .held(holding)
        step.effects.append(.send(pending.request(with: holding.token), to: round.asked, round: round.id))
    }

    /// Returns the held lease if its holder may now extend it or raise its fencing token. Otherwise, reports why
    /// not and returns nil.
    private func holdingToChange(_ step: inout Step) -> Holding? {
        guard case .held(let holding) = state, !holding.isToldToStop else {
            step.effects.append(.extensionFailed(.notHeld, requested: true))
            return nil
        }
        guard holding.pending == nil else {
            step.effects.append(.extensionFailed(.underWay, requested: true))
            return nil
        }
        return holding
    }

    /// Sends an extension to every reachable node, including those that did not grant the lock.
    private mutating func extend(_ holding: Holding, to ttl: Nanoseconds, requested: Bool, _ step: inout Step) {
        var holding = holding
        // A node that has lost the key restores it with this ttl, which must cover what is left of the lease.
        let ttlOfRest = parameters.drift.ttl(covering: holding.validUntil - step.now)
        let ttl = max(ttl, min(ttlOfRest, holding.longestTTL))
        let round = openRound(asking: parameters.quorum.everyone.intersection(step.availability.reachable))
        // An answer after the old validity could not be accepted, so there is no need to wait longer.
        let deadline = min(step.now + parameters.attemptTimeout, holding.validUntil)
        let pending = Extension(startedAt: step.now, ttl: ttl, deadline: deadline, round: round, requested: requested)
        holding.restoreAt = .distantFuture
        guard round.outcome == .pending else { return fail(pending, of: holding, &step) }
        // Even a node that refuses needs the release later, because it puts the holder at the head of its wait queue (L7).
        holding.mayHold = holding.mayHold.union(round.asked)
        holding.continuity.beginRound(round.id, deadline: deadline, validUntil: holding.validUntil)
        holding.pending = pending
        holding.extendAt = nil
        holding.longestTTL = max(holding.longestTTL, ttl)
        state = .held(holding)
        step.effects.append(.send(pending.request(with: holding.token), to: round.asked, round: round.id))
    }

    // MARK: Counting its votes

    /// Acts on the votes so far of an extension or a raise.
    mutating func decide(_ pending: Extension, of holding: Holding, _ step: inout Step) {
        var holding = holding
        switch pending.round.outcome {
        case .pending where pending.round.isAnswered && !pending.requested:
            // The nodes that refused may be free a moment later, and the missing ones may be silent. Leave time for
            // another round before the holder must stop.
            let halfway = step.now + (holding.stopAt - step.now) / 2
            holding.pending?.deadline = min(pending.deadline, halfway)
            state = .held(holding)
        case .pending:
            state = .held(holding)
        case .won where pending.isRaise:
            holding.fence = pending.fence
            holding.pending = nil
            state = .held(holding)
            step.effects.append(.raised)
        case .lost where pending.isRaise:
            // A node that never had the key refuses a raise, so refusals do not prove that the lock is gone.
            fail(pending, of: holding, &step)
        case .lost where pending.round.isRefusedByQuorum:
            stopAsTaken(pending, of: holding, &step)
        case .lost where pending.round.mayBeRefusedByQuorum:
            // The extension has failed, but the missing answers may still prove that the lock is gone.
            state = .held(holding)
        case .lost:
            fail(pending, of: holding, &step)
        case .won where holding.continuity.isInDoubt && !pending.round.outstanding.isEmpty:
            // The missing answers may still prove that nobody else has held the lock (C20).
            state = .held(holding)
        case .won where holding.continuity.isInDoubt:
            stopAsTaken(pending, of: holding, &step)
        case .won:
            accept(pending, of: holding, &step)
        }
    }

    /// Moves the lease's validity forward after a quorum has confirmed an extension.
    ///
    /// `handle` has made sure that the old validity has not ended. Otherwise, another client could have held the lock
    /// in between (C6).
    private mutating func accept(_ pending: Extension, of holding: Holding, _ step: inout Step) {
        var holding = holding
        let end = parameters.drift.validUntil(start: pending.startedAt, ttl: pending.ttl)
        // Nodes never shorten a key's life, so the validity does not shrink either (C5).
        holding.validUntil = max(holding.validUntil, end)
        holding.stopAt = holding.validUntil - parameters.safetyMargin
        holding.pending = nil
        holding.failedExtensions = 0
        planExtension(of: &holding, ttl: pending.ttl, from: pending.startedAt)
        state = .held(holding)
        step.effects.append(.extended(requested: pending.requested))
    }

    /// Ends an extension or a raise that no quorum confirmed, and plans a retry if the lease extends itself. The lease
    /// stays valid until its old end.
    private mutating func fail(_ pending: Extension, of holding: Holding, _ step: inout Step) {
        var holding = holding
        holding.pending = nil
        lastTally = pending.round
        if !pending.isRaise { holding.failedExtensions += 1 }
        if !pending.isRaise, let plan = parameters.autoExtension {
            let timeForRound = min(parameters.attemptTimeout, parameters.ttl / 8)
            let wait = plan.backoff(
                ttl: parameters.ttl,
                failures: holding.failedExtensions,
                within: holding.stopAt - step.now,
                chance: timeForRound,
                random: jitter.next())
            holding.extendAt = mayExtend(holding, at: step.now + wait, under: plan) ? step.now + wait : nil
        }
        state = .held(holding)
        step.effects.append(.extensionFailed(hasMetRival(pending) ? .contended : .unreachable, requested: pending.requested))
    }

    /// Whether a round has failed because of another client's key. A node that merely lacks the key refuses a raise too,
    /// and an extension that cannot restore it.
    private func hasMetRival(_ pending: Extension) -> Bool {
        guard parameters.restores, !pending.isRaise else { return false }
        return !pending.round.refused.isEmpty && !pending.round.isOutage
    }

    /// Tells the holder to stop because another client holds the lock, or may have held it in the meantime.
    ///
    /// The remaining keys are not released yet. The holder may still be at work, and they may be all that keeps others
    /// out, so they stay until the holder releases the lease or its validity ends.
    private mutating func stopAsTaken(_ pending: Extension, of holding: Holding, _ step: inout Step) {
        var holding = holding
        holding.pending = nil
        lastTally = pending.round
        step.effects.append(.extensionFailed(.refused, requested: pending.requested))
        tellToStop(holding, &step)
    }

    // MARK: Timers

    /// Plans the next automatic extension, a third of the ttl after `start`.
    ///
    /// With a large safety margin, the extension begins earlier: at the latest halfway to the moment when the holder must stop.
    mutating func planExtension(of holding: inout Holding, ttl: Nanoseconds, from start: Instant) {
        let random = jitter.next()
        guard let plan = parameters.autoExtension else { return }
        let halfway = max((holding.stopAt - start) / 2, AutoExtension.shortestInterval)
        let interval = min(plan.interval(ttl: ttl, random: random), halfway)
        let next = plan.aligned(start + interval, ttl: ttl)
        holding.extendAt = mayExtend(holding, at: next, under: plan) ? next : nil
    }

    /// Sets the `maximumHold` of a held lease that had none, so that no automatic extension begins at `end` or later.
    package mutating func limitHold(until end: Instant) {
        guard let since = holding?.since else { return }
        parameters.autoExtension?.maximumHold = end - since
    }

    /// Whether an automatic extension may begin at `instant`: within `maximumHold`, and before the holder must stop.
    private func mayExtend(_ holding: Holding, at instant: Instant, under plan: AutoExtension) -> Bool {
        if let limit = plan.maximumHold, instant >= holding.since + limit { return false }
        return instant < holding.stopAt
    }

    /// Does whatever is due for a held lease: tells the holder to stop, fails an extension that has timed out, or
    /// begins the next extension.
    mutating func wake(_ holding: Holding, _ step: inout Step) {
        if !holding.isToldToStop, step.now >= holding.stopAt {
            return tellToStop(holding, &step)
        }
        if var pending = holding.pending, step.now >= pending.deadline {
            pending.round.close()
            return fail(pending, of: holding, &step)
        }
        guard holding.pending == nil, step.now >= holding.nextRoundAt else { return }
        // Checked again, because the timer may have been late.
        if !isCallStalled, let plan = parameters.autoExtension, mayExtend(holding, at: step.now, under: plan) {
            extend(holding, to: parameters.ttl, requested: false, &step)
        } else if step.now >= holding.restoreAt {
            // A ttl of zero restores lost keys without prolonging the lease.
            extend(holding, to: .zero, requested: false, &step)
        } else {
            var holding = holding
            // A stalled call may go on in time to need its lease.
            holding.extendAt = isCallStalled ? step.now + max(parameters.ttl / 32, AutoExtension.shortestInterval) : nil
            state = .held(holding)
        }
    }

    // MARK: Loss

    /// Tells the holder to stop its work. The lease stays valid until its end, but is never extended again.
    mutating func tellToStop(_ holding: Holding, _ step: inout Step) {
        var holding = holding
        if let pending = holding.pending {
            step.effects.append(.extensionFailed(.notHeld, requested: pending.requested))
        }
        holding.pending = nil
        holding.extendAt = nil
        holding.restoreAt = .distantFuture
        holding.isToldToStop = true
        state = .held(holding)
        step.effects.append(.mustStop)
    }

    /// Ends a lease whose validity ran out without a release. Its keys are deleted on reachable nodes, and expire elsewhere.
    mutating func lose(_ holding: Holding, _ step: inout Step) {
        if !holding.isToldToStop { tellToStop(holding, &step) }
        state = .ended(.lost)
        releaseKeys(of: holding, &step)
        step.effects.append(.lost)
    }
}
