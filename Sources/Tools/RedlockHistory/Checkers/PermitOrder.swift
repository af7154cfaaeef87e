import RedlockCore

extension Checker {
    /// Calls that wait for a semaphore get permits in the order in which they began, and soon after a release.
    ///
    /// A call may pass an older one that began within its tolerance, or that is served within that time too.
    static let permitOrder = Checker("permits go in order", isLiveness: true, needs: [.steps, .orderedPermits]) { search in
        var tolerances: [Int: Nanoseconds] = [:]
        for operation in search.operations {
            if case .waits(let tolerance) = operation.what { tolerances[operation.lease] = tolerance }
        }
        let calls = Call.all(in: search.operations).filter { $0.wantsPermit && tolerances[$0.id] != nil }
        let leases = Dictionary(grouping: search.leases, by: \.resource)
        for (index, call) in calls.enumerated() {
            if let permit = call.resources.first(where: { call.hasLeftIdle(leases[$0] ?? [], before: search.history.end) }) {
                search.found("\(permit) was free for over a second while lease \(call.id) waited for a permit", at: call.startedAt, call.id)
            }
            // A call whose wait is over takes a free permit out of turn.
            guard call.outcome == .granted, call.endedAt == call.waitedUntil, let tolerance = tolerances[call.id] else { continue }
            for older in calls[..<index] where older.waitedUntil > call.endedAt + tolerance && older.resources == call.resources {
                let lead = call.startedAt - older.startedAt
                guard lead > tolerance else { continue }
                search.found(
                    "lease \(call.id) got a permit before lease \(older.id), which had asked \(lead.milliseconds) ms earlier",
                    at: call.endedAt, older.id, call.id)
            }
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

    /// Whether a permit with these leases, in the order of their grants, had none for over a second of the call's wait.
    fileprivate func hasLeftIdle(_ leases: [HeldLease], before end: Instant) -> Bool {
        let releases = [Instant.distantPast] + leases.map { $0.endedAt ?? end }
        let grants = leases.map(\.grantedAt) + [end]
        return zip(releases, grants).contains { min($1, waitedUntil) - max($0, startedAt) > .seconds(1) }
    }
}
