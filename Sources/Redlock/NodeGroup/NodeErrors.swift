import RedlockCore
import RedlockNode

/// Builds the errors that explain why a lock was not acquired, not extended, or lost.
struct NodeErrors {
    let health: NodeHealth
    /// See `NodeGroup.isOverloaded`.
    let isOverloaded: Bool

    var nodes: [NodeClient] { health.nodes }
    var configuration: ValidatedConfiguration { health.configuration }

    /// The error for a lease's call, with each node's last answer and current fault.
    ///
    /// - Parameter wording: replaces the standard message for `code`.
    func error(_ code: RedlockError.Code, _ record: LeaseRecord, wording: ErrorWording? = nil, at now: Instant) -> RedlockError {
        let tally = record.runtime.machine.lastTally
        let attempts = record.runtime.machine.attempts
        var wording = wording ?? (code == .unreachable ? unreachableMessage(at: now) : code.wording)
        if code == .unreachable, record.runtime.machine.parameters.budget?.isAbandoned == true { wording = wording.blaming(.longPause) }
        let listsNodes = attempts > 0 || code == .unreachable
        let reports = listsNodes ? nodes.map { NodeReport($0, fault: health.fault(of: $0), in: tally) } : []
        return RedlockError(
            code, about: record.resource, wording, nodes: reports, attempts: attempts, elapsed: (now - record.startedAt).duration,
            retryAfter: code == .unreachable ? health.timeUntilQuorum(at: now)?.duration : nil)
    }

    /// The error that describes the current outage; nil if a quorum can vote.
    func outage(at now: Instant) -> RedlockError? {
        guard health.outageSince != nil else { return nil }
        return nodeReport(unreachableMessage(at: now).text(about: nil), retryAfter: health.timeUntilQuorum(at: now))
    }

    /// An `unreachable` error with this message that lists each node's current fault.
    func nodeReport(_ message: String, retryAfter: Nanoseconds? = nil) -> RedlockError {
        let nobody = VotingRound(id: RoundID(0), quorum: configuration.quorum, asked: .empty)
        let reports = nodes.map { NodeReport($0, fault: health.fault(of: $0), in: nobody) }
        return RedlockError(.unreachable, message, nodes: reports, retryAfter: retryAfter?.duration)
    }

    /// The message of an `unreachable` error. It names the cause if that is only an overload, a busy client machine or a quarantine.
    private func unreachableMessage(at now: Instant) -> ErrorWording {
        let general: ErrorWording = "too few nodes can vote to lock \(.lockName); `redlock status` shows why"
        let serving = health.nodes(where: \.serves, at: now)
        let quarantineEnds = serving.compactMap { $0.quarantineEnd(at: now) }.sorted()
        // The quarantine of a former replica does not end by waiting.
        guard quarantineEnds.last != .distantFuture else { return general }
        let missingVotes = configuration.quorum.needed - (serving.count - quarantineEnds.count)
        if missingVotes <= 0, isOverloaded {
            let wording: ErrorWording =
                "\(.lockName) was not asked for in time, because too many requests wait for the nodes' answers; ask for fewer locks at once, "
                + "or wait longer for them"
            return wording.blaming(.overload)
        }
        let lateness = health.lateness.recentLateness(at: now)
        if lateness > .zero, missingVotes <= nodes.count(where: { $0.fault?.kind == .tooBusy }) {
            return
                "this machine is too busy: this process ran up to \(lateness.rounded) late, so the nodes' answers for \(.lockName) could not be read "
                + "in time; start fewer processes at once, or wait longer for the lock"
        }
        guard missingVotes > 0, missingVotes <= quarantineEnds.count else { return general }
        let timesLeft = serving.compactMap { $0.expectedQuarantineLeft(at: now) }.sorted()
        return quarantineMessage(timeLeft: timesLeft[missingVotes - 1], at: now)
    }

    /// The message for an outage that ends by itself after `timeLeft`, when enough quarantines are over.
    private func quarantineMessage(timeLeft: Nanoseconds, at now: Instant) -> ErrorWording {
        let secondsLeft = timeLeft.count / 1_000_000_000 + 1
        let quarantined = health.nodes(where: { $0.serves && !$0.canVote }, at: now)
        let stepped = quarantined.count { !$0.mayHaveForgottenLocks(at: now) }
        if stepped > 0 {
            return
                "quarantined for \(secondsLeft) s more: the clocks of \(stepped) of \(nodes.count) nodes were set forward and may have ended locks "
                + "that are still held, so too few can vote to lock \(.lockName); wait"
        }
        for node in quarantined {
            if let cause = node.endlessPauseCause { return "too few nodes can vote to lock \(.lockName): \(node.endpoint) \(cause)" }
        }
        let areFirstTerms = quarantined.compactMap(\.failoverStatus?.isFirstTerm)
        if !areFirstTerms.isEmpty {
            let cause: ErrorWording =
                areFirstTerms.allSatisfy(\.self)
                ? "are used for the first time or have lost their data, so they cannot vote to lock \(.lockName); only if they are new, run `redlock admit`"
                : "have failed over or restarted and may lack locks that are still held, so they cannot vote to lock \(.lockName); wait"
            return "paused for \(secondsLeft) s more: \(quarantined.count) of \(nodes.count) nodes \(cause)"
        }
        let adviceForNewServers =
            "only if all servers are new, run `redlock admit`; only for throwaway servers, as in CI, set REDLOCK_QUARANTINE=false "
            + "(in code, `quarantinesRestartedNodes = false`)"
        let advice = nodes.contains(where: \.hasRestarted) ? "wait" : adviceForNewServers
        let started = quarantined.contains { $0.identity?.impossibleUptime != nil } ? "may have started" : "started"
        return
            "quarantined for \(secondsLeft) s more: \(quarantined.count) of \(nodes.count) nodes \(started) recently "
            + "and may have forgotten locks, so they cannot vote to lock \(.lockName); \(advice)"
    }

    /// The reason to report when a holder is told to stop.
    func loss(of record: LeaseRecord, at now: Instant) -> LeaseLoss {
        let loss = record.lossByOwnState(at: now)
        if loss == .refused { return refusedLoss(of: record, at: now) }
        guard loss == .unreachable || loss == .notExtended else { return loss }
        if let standstill = health.lateness.standstill(over: record.stopAt, ttl: record.ttl, at: now) {
            return .paused.saying("this process did not run for \(standstill.rounded)")
        }
        let failed = record.runtime.machine.lastTally?.failed ?? .empty
        let faults = nodes.filter { failed.contains($0.id) }.compactMap { node in
            (node.fault ?? node.lastLockError).map { "\(node.endpoint) \($0.detail)" }
        }
        guard loss == .unreachable, let fault = faults.first else { return loss }
        // A node that is still full after it has evicted the key cannot store it again, and answers with an error.
        let eviction = likelyEviction(of: record, at: now).map { "; \($0)" } ?? ""
        return loss.saying("\(failed.count) of \(nodes.count) nodes did not extend the lease: \(fault)\(eviction)")
    }
}

extension Nanoseconds {
    /// The span in whole seconds, or in milliseconds if it is below one second.
    var rounded: String { count < 1_000_000_000 ? "\(count / 1_000_000) ms" : "\(count / 1_000_000_000) s" }
}

extension LeaseRecord {
    /// Why a lease was lost, judged only by its last extension and its own settings, without regard to the nodes'
    /// faults or a standstill of the process.
    fileprivate func lossByOwnState(at now: Instant) -> LeaseLoss {
        switch runtime.lastExtensionFailure {
        case .refused: return .refused
        case .contended, .unreachable: return .unreachable
        case .notHeld, .underWay, nil:
            guard let plan = runtime.machine.parameters.autoExtension else {
                return .notExtended.saying(
                    "nobody extended the lease; withLock does that by itself, and acquire does it with options: .extending")
            }
            return plan.maximumHold.map { isHeld(for: $0, at: now) } == true ? .maximumHold : .unreachable
        }
    }
}
