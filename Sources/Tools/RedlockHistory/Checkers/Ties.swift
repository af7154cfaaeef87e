import RedlockCore

extension Checker {
    /// A free lock goes to somebody: no call ends as `contended` or tied unless another one that asks at that time has the lock, or
    /// gets it. Otherwise, a job that several machines start at the same moment runs nowhere. `TieExcuses` has the exceptions.
    ///
    /// Judges only runs that say so with `Operation.What.allAskAtOnce`: all clients ask for the same lock at the same moments and live on, and
    /// a majority of the nodes serves.
    static let ties = Checker("ties", isLiveness: true, needs: [.steps, .simultaneousCalls]) { search in
        guard Need.simultaneousCalls.isMet(search) else { return }
        // How much later the other client may ask.
        let tolerance = Nanoseconds.milliseconds(100)
        // A call for a permit names its semaphore, and the permit's lease has a number behind that name.
        let held = Dictionary(grouping: search.leases) { String($0.resource.prefix { $0 != "#" }) }
        let excused = TieExcuses(search.operations)?.excusedCalls ?? []
        var asked: [Int: (resource: String, at: Instant, call: Int)] = [:]
        for operation in search.operations {
            if case .acquire(let resource) = operation.what { asked[operation.lease] = (resource, operation.at, operation.lease) }
            if case .partOf(let call) = operation.what, let start = asked[call]?.at {
                asked[operation.lease]?.at = start
                asked[operation.lease]?.call = call
            }
        }
        for operation in search.operations where [.refused("contended"), .refused("tied")].contains(operation.what) {
            guard let (resource, from, call) = asked[operation.lease] else { continue }
            let hasHolder = (held[resource] ?? []).contains {
                (asked[$0.id]?.at ?? $0.grantedAt) <= operation.at + tolerance && $0.reliedOnUntil + tolerance >= from
            }
            let isExcused = excused.contains { $0.id == call }
            if hasHolder || isExcused { continue }
            search.found("lease \(operation.lease) was refused \(resource) because of other clients, and nobody acquired it", in: operation)
        }
    }
}
