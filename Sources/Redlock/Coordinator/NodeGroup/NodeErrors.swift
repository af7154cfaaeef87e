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
        let tally = record.loopState.machine.lastTally
        let attempts = record.loopState.machine.attempts
        let incident = code == .unreachable ? health.incident(in: tally, at: now) : nil
        var wording = wording ?? incident.map { message(for: $0, after: tally, at: now) } ?? code.wording
        if code == .unreachable, record.loopState.machine.parameters.budget?.isAbandoned == true { wording = wording.blaming(.longPause) }
        let listsNodes = attempts > 0 || code == .unreachable
        let isOutage = health.outageSince != nil
        let reports = listsNodes ? nodes.map { NodeReport($0, fault: health.fault(of: $0), in: tally, isOutage: isOutage) } : []
        return RedlockError(
            code, about: record.resource, wording, nodes: reports, attempts: attempts, elapsed: (now - record.startedAt).duration,
            retryAfter: incident?.pauseLeft?.duration)
    }

    /// The error that describes the current outage; nil if a quorum can vote.
    func outage(at now: Instant) -> RedlockError? {
        guard health.outageSince != nil else { return nil }
        let incident = health.incident(at: now)
        let reports = nodes.map { NodeReport($0, fault: health.fault(of: $0), in: nil, isOutage: true) }
        return RedlockError(
            .unreachable, about: nil, message(for: incident, after: nil, at: now), nodes: reports, retryAfter: incident.pauseLeft?.duration)
    }

    /// The message of an `unreachable` error. It blames the nodes, unless the client or its machine is overloaded.
    private func message(for incident: Incident, after tally: VotingRound?, at now: Instant) -> ErrorWording {
        let missingVotes = configuration.quorum.needed - health.nodes(where: \.canVote, at: now).count
        // Errors that rule out a quorum, as for a name that an ACL denies, would fail the call under any load.
        let errors = tally.map { $0.failed.subtracting($0.ignored).count } ?? 0
        let wasRejected = missingVotes <= 0 && errors + missingVotes > 0
        if missingVotes <= 0, isOverloaded, !wasRejected {
            let wording: ErrorWording =
                "\(.lockName) was not asked for in time, because too many requests wait for the nodes' responses; ask for fewer locks at "
                + "a time, or wait longer for them"
            return wording.blaming(.overload)
        }
        let lateness = health.lateness.recentLateness(at: now)
        if lateness > .zero, !wasRejected, missingVotes <= nodes.count(where: { $0.fault?.kind == .tooBusy }) {
            return
                "this machine is too busy: this process ran up to \(TimeText.span(lateness)) late, so the nodes' responses for "
                + "\(.lockName) could not be read in time; start fewer processes at a time, or wait longer for the lock"
        }
        return "cannot lock \(.lockName): \(incident)"
    }

    /// The reason to report when a holder is told to stop.
    func loss(of record: LeaseRecord, at now: Instant) -> LeaseLoss {
        let loss = record.lossByOwnState(at: now)
        if loss == .refused { return refusedLoss(of: record, at: now) }
        guard loss == .unreachable || loss == .notExtended else { return loss }
        if let standstill = health.lateness.standstill(over: record.stopAt, ttl: record.ttl, at: now) {
            return .paused.saying("this process did not run for \(TimeText.span(standstill))")
        }
        let incident = health.incident(in: record.loopState.machine.lastTally, at: now)
        guard loss == .unreachable, !incident.symptoms.isEmpty else { return loss }
        // A node that is still full after it has evicted the key cannot store it again, and answers with an error.
        let eviction = likelyEviction(of: record, at: now).map { "; \($0)" } ?? ""
        return loss.saying("the lease was not renewed, because \(incident.cause)\(eviction)")
    }
}

extension LeaseRecord {
    /// Why a lease was lost, judged only by its last extension and its own settings, without regard to the nodes'
    /// faults or a standstill of the process.
    fileprivate func lossByOwnState(at now: Instant) -> LeaseLoss {
        switch loopState.lastExtensionFailure {
        case .refused: return .refused
        case .contended, .unreachable: return .unreachable
        case .notHeld, .underWay, nil:
            guard let plan = loopState.machine.parameters.autoExtension else {
                return .notExtended.saying("nobody extended the lease; leave out options: .manual, and it renews automatically")
            }
            return plan.maximumHold.map { isHeld(for: $0, at: now) } == true ? .maximumHold : .unreachable
        }
    }
}
