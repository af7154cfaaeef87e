import RedlockCore
import RedlockNode

/// Why a lock was not obtained, not extended or lost, in words.
extension NodeGroup {
    /// - Parameters:
    ///   - holder: the name of the client that has the lock, if it has one.
    ///   - forEver: whether no client has it, but a key of another program.
    func error(
        _ code: RedlockError.Code, _ record: LeaseRecord, heldBy holder: String? = nil, forEver: Bool = false, at now: Instant
    ) -> RedlockError {
        let (tally, attempts) = (record.runtime.machine.lastTally, record.runtime.machine.attempts)
        let namesNodes = attempts > 0 || code == .unreachable
        return RedlockError(
            code,
            code == .unreachable
                ? unreachable("\"\(NodeFault.safe(record.resource))\"", at: now)
                : code.sentence(about: record.resource, heldBy: holder, forEver: forEver),
            resource: record.resource, nodes: namesNodes ? nodes.map { NodeReport($0, fault: fault(of: $0), in: tally) } : [],
            attempts: attempts, elapsed: (now - record.startedAt).duration)
    }

    /// Why no lock can be taken at all; nil if one can.
    func outage(at now: Instant) -> RedlockError? {
        health.outageSince == nil ? nil : report(unreachable("anything", at: now))
    }

    /// An error that says this, and what is wrong with each node.
    func report(_ message: String) -> RedlockError {
        let nobody = VotingRound(id: RoundID(0), quorum: configuration.quorum, asked: .empty)
        return RedlockError(.unreachable, message, nodes: nodes.map { NodeReport($0, fault: fault(of: $0), in: nobody) })
    }

    /// In words of its own if nothing but a quarantine, a clock that was set, or too many requests are in the way.
    ///
    /// - Parameter name: which lock cannot be taken.
    private func unreachable(_ name: String, at now: Instant) -> String {
        let usual = "too few nodes can vote to lock \(name); `redlock status` shows why"
        let fit = nodes.filter(serves)
        let ends = fit.compactMap { $0.quarantineEnd(at: now) }.sorted()
        guard ends.last != .distantFuture else { return usual }
        // The number of votes missing for a quorum.
        let missing = configuration.quorum.needed - (fit.count - ends.count)
        if missing <= 0, isBehind {
            return "\(name) was not asked for in time, because too many requests wait for the nodes' answers; ask for fewer locks at once, "
                + "or wait longer for them"
        }
        // Nodes that may be well, as far as this process could find out.
        let lateness = nodes.reduce(Nanoseconds.zero) { max($0, $1.lateness(at: now)) }
        if lateness > .zero, missing <= nodes.count(where: { $0.fault?.kind == .tooBusy }) {
            return
                "this machine is too busy: this process ran up to \(lateness.rounded) late, so the nodes' answers for \(name) could not be read "
                + "in time; start fewer processes at once, or wait longer for the lock"
        }
        guard missing > 0, missing <= ends.count else { return usual }
        let left = (ends[missing - 1] - now).count / 1_000_000_000 + 1
        if case let stepped = fit.count(where: { $0.quarantineEnd(at: now) != nil && !$0.mayHaveForgotten(at: now) }), stepped > 0 {
            return
                "quarantined for \(left) s more: the clocks of \(stepped) of \(nodes.count) nodes were set forward and may have ended locks "
                + "that are still held, so too few can vote to lock \(name); wait"
        }
        let advice = nodes.contains(where: \.hasRestarted) ? "wait" : "only if all servers are new, run `redlock admit`"
        return "quarantined for \(left) s more: \(ends.count) of \(nodes.count) nodes started recently and may have forgotten locks, "
            + "so they cannot vote to lock \(name); \(advice)"
    }

    /// Why a holder must stop.
    ///
    /// - Parameter pause: how long this process did not run when the lease had to be extended.
    func loss(of record: LeaseRecord, after pause: Nanoseconds?, at now: Instant) -> LeaseLoss {
        let loss = record.runtime.loss(at: now)
        guard loss == .unreachable || loss == .notExtended else { return loss }
        if let pause { return .paused.saying("this process did not run for \(pause.rounded)") }
        let failed = record.runtime.machine.lastTally?.failed ?? .empty
        let faults = nodes.filter { failed.contains($0.id) }.compactMap { node in
            (node.fault ?? node.lastLockError).map { "\(node.endpoint) \($0.detail)" }
        }
        guard loss == .unreachable, let fault = faults.first else { return loss }
        return loss.saying("\(failed.count) of \(nodes.count) nodes did not extend the lease: \(fault)")
    }
}

extension Nanoseconds {
    /// In seconds, or in milliseconds if it is less than one.
    fileprivate var rounded: String { count < 1_000_000_000 ? "\(count / 1_000_000) ms" : "\(count / 1_000_000_000) s" }
}

extension LeaseRuntime {
    fileprivate func loss(at now: Instant) -> LeaseLoss {
        switch lastExtensionFailure {
        case .refused: return .refused
        case .contended, .unreachable: return .unreachable
        case .notHeld, .underWay, nil:
            guard let plan = machine.parameters.autoExtension else {
                return .notExtended.saying(
                    "nobody extended the lease; withLock does that by itself, and acquire does it with options: .extending")
            }
            return plan.maximumHold.map { isHeld(for: $0, at: now) } == true ? .maximumHold : .unreachable
        }
    }
}
