import RedlockCore

extension Checker {
    /// Calls that wait for a semaphore get permits in the order in which they began, and soon after a release.
    ///
    /// A call may pass an older one that began within its tolerance, or that is served within that time too. It may also pass
    /// the calls of one client that has missed its turn, but no call misses two turns.
    static let permitOrder = Checker("permits go in order", isLiveness: true, needs: [.steps, .orderedPermits]) { search, truth in
        var tolerances: [Int: Nanoseconds] = [:]
        for operation in search.operations {
            if case .waits(let tolerance) = operation.what { tolerances[operation.lease] = tolerance }
        }
        let calls = Call.all(in: search.operations).filter { $0.wantsPermit && tolerances[$0.id] != nil }
        let leases = Dictionary(grouping: search.leases, by: \.resource)
        var missedTurns: [Int: Intervals.Interval] = [:]
        for (index, call) in calls.enumerated() {
            if let permit = call.resources.first(where: { call.hasLeftIdle(leases[$0] ?? [], before: search.history.end) }) {
                search.found("\(permit) was free for over a second while lease \(call.id) waited for a permit", at: call.startedAt, call.id)
            }
            guard call.isGrantedInTurn, let tolerance = tolerances[call.id] else { continue }
            let passed = calls[..<index].filter { older in
                let isClearlyOlder = call.startedAt - older.startedAt > tolerance
                return isClearlyOlder && older.waitedUntil > call.endedAt + tolerance && older.resources == call.resources
            }
            guard let oldest = passed.first else { continue }
            let turns = Turns(calls: calls.filter { $0.resources == call.resources }, leases: leases, slack: truth.settings.slack)
            let moments = turns.missed(by: oldest, inFavourOf: call)
            missedTurns[oldest.id] = missedTurns[oldest.id] ?? moments.first
            let hasMissedTurn = moments.contains { missedTurns[oldest.id]?.overlaps($0) == true }
            for older in passed where !(hasMissedTurn && older.process == oldest.process) {
                let lead = call.startedAt - older.startedAt
                search.found(
                    "lease \(call.id) got a permit before lease \(older.id), which had asked \(lead.milliseconds) ms earlier",
                    at: call.endedAt, older.id, call.id)
            }
        }
    }
}

/// What a history shows of one semaphore's turnstile: a turn begins when an earlier call ends.
///
/// A client has one entry at the turnstile, and misses its turn in two cases (Guarantees.md#inexact-answers). Its first call
/// gives up, and the next one has not enqueued yet. Or it has passed the turnstile on, and is then refused the free permit, because a
/// new call of another client has taken that for a round trip. The client regains its place after a few round trips, but any calls
/// whose turn has begun in the meantime go first.
private struct Turns {
    let calls: [Call]
    /// The leases of each permit.
    let leases: [String: [HeldLease]]
    /// A few round trips.
    let slack: Nanoseconds

    /// For how long after the start of its turn a call passes the turnstile on without awaiting its permit (`endsTurnEarly`).
    private static let earlyTurn = Nanoseconds.milliseconds(10)

    /// The moments at which the turn of `younger` can have begun because the client of `older` was missing its own.
    func missed(by older: Call, inFavourOf younger: Call) -> [Intervals.Interval] {
        calls.compactMap { previous in
            guard previous.startedAt < younger.startedAt, older.interval.contains(previous.endedAt) else { return nil }
            let moment = previous.endedAt - slack...previous.endedAt + Self.earlyTurn + slack
            guard younger.interval.overlaps(moment), !isAnyServed(after: moment.upperBound, before: younger.endedAt) else { return nil }
            let hasCause = calls.contains { other in
                guard other.id != previous.id else { return false }
                if other.process == older.process { return other.startedAt <= older.startedAt && givesUp(other, in: moment) }
                // The new call may be `younger` itself, which gives the permit back, and then has the next turn.
                return moment.contains(other.startedAt) && findsFreePermit(other)
            }
            return hasCause ? moment : nil
        }
    }

    private func isAnyServed(after start: Instant, before end: Instant) -> Bool {
        calls.contains { $0.isGrantedInTurn && start < $0.endedAt && $0.endedAt < end }
    }

    private func givesUp(_ call: Call, in moment: Intervals.Interval) -> Bool {
        !call.isGrantedInTurn && (call.waitedUntil...call.endedAt).overlaps(moment)
    }

    private func findsFreePermit(_ call: Call) -> Bool {
        call.resources.contains { permit in
            let isHeld = leases[permit, default: []].contains { lease in
                lease.grantedAt <= call.startedAt && call.startedAt + slack < lease.endedAt ?? .distantFuture
            }
            return !isHeld
        }
    }
}

extension Need {
    fileprivate static let orderedPermits = Need(lack: "no call for a permit was promised an order") { search in
        let ordered = Set(search.operations.compactMap { if case .waits = $0.what { $0.lease } else { nil } })
        return !ordered.isEmpty && Call.all(in: search.operations).contains { $0.wantsPermit && ordered.contains($0.id) }
    }
}

extension Call {
    fileprivate var waitedUntil: Instant { min(endedAt, startedAt + (waiting ?? .zero)) }

    /// A call whose wait is over takes a free permit out of turn.
    fileprivate var isGrantedInTurn: Bool { outcome == .granted && endedAt == waitedUntil }

    /// Whether a permit with these leases, in the order of their grants, had none for over a second of the call's wait.
    fileprivate func hasLeftIdle(_ leases: [HeldLease], before end: Instant) -> Bool {
        let releases = [Instant.distantPast] + leases.map { $0.endedAt ?? end }
        let grants = leases.map(\.grantedAt) + [end]
        return zip(releases, grants).contains { min($1, waitedUntil) - max($0, startedAt) > .seconds(1) }
    }
}
