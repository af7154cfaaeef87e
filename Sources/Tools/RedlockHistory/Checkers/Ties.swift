import RedlockCore

extension Checker {
    /// A free lock goes to somebody: no call ends as `contended` or tied unless another one that asks at that time has the lock, or
    /// gets it. Otherwise, a job that several machines start at the same moment runs nowhere. `TiedLockSets` has the only excuse.
    ///
    /// Judges only runs that say so with `Operation.What.allAskAtOnce`: all clients ask for the same lock at the same moments and live on, and
    /// a majority of the nodes serves.
    static let ties = Checker("ties", isLiveness: true, needs: [.steps, .simultaneousCalls]) { search in
        guard Need.simultaneousCalls.isMet(search) else { return }
        // How much later the other client may ask.
        let tolerance = Nanoseconds.milliseconds(100)
        // A call for a permit names its semaphore, and the permit's lease has a number behind that name.
        let held = Dictionary(grouping: search.leases) { String($0.resource.prefix { $0 != "#" }) }
        let excused = TiedLockSets(search.operations)?.excusedCalls ?? []
        var asked: [Int: (resource: String, at: Instant)] = [:]
        for operation in search.operations {
            if case .acquire(let resource) = operation.what { asked[operation.lease] = (resource, operation.at) }
            if case .partOf(let call) = operation.what, let start = asked[call]?.at { asked[operation.lease]?.at = start }
        }
        for operation in search.operations where [.refused("contended"), .refused("tied")].contains(operation.what) {
            guard let (resource, from) = asked[operation.lease] else { continue }
            let hasHolder = (held[resource] ?? []).contains {
                (asked[$0.id]?.at ?? $0.grantedAt) <= operation.at + tolerance && $0.reliedOnUntil + tolerance >= from
            }
            let isExcused = excused.contains { $0.process == operation.process && $0.endedAt == operation.at }
            if hasHolder || isExcused { continue }
            search.found("lease \(operation.lease) was refused \(resource) because of other clients, and nobody got it", in: operation)
        }
    }
}

/// Finds the calls for several locks that kept one of them while a tie for another used up their time, and their rivals.
/// The error of such a call may be the only sign that no body runs (EdgeCases.md#calls).
private struct TiedLockSets {
    /// The time for which one attempt had its key on a quorum. The history does not tell for which resource.
    private struct Hold {
        let process: Int?
        let from: Instant
        var until = Instant.distantFuture
    }

    private let settings: RunSettings
    private let calls: [Call]
    /// By the attempt's token.
    private var holds: [UInt64: Hold] = [:]

    init?(_ operations: [Operation]) {
        guard let settings = RunSettings(recordedIn: operations) else { return nil }
        self.settings = settings
        calls = Call.all(in: operations)
        var owners: [UInt64: Int] = [:]
        var nodes: [UInt64: Set<Int>] = [:]
        func hasQuorum(_ token: UInt64) -> Bool { nodes[token, default: []].count > settings.nodes / 2 }
        for operation in operations {
            switch operation.what {
            case .tried(let token): owners[token] = operation.process
            case .stored(let node, let token):
                nodes[token, default: []].insert(node)
                if hasQuorum(token), holds[token] == nil { holds[token] = Hold(process: owners[token], from: operation.at) }
            case .deleted(let node, let token, _):
                let hadQuorum = hasQuorum(token)
                nodes[token]?.remove(node)
                if hadQuorum, !hasQuorum(token) { holds[token]?.until = operation.at }
            default: break
            }
        }
    }

    /// The calls that stayed tied with a part of their locks, and each rival that could find a lock taken or stayed tied as well.
    var excusedCalls: [Call] {
        calls.filter { hasStayedTied($0) && hasKeptPartOfSet($0) }.flatMap { set in
            let rivals = calls.filter { $0.interval.overlaps(set.interval) && $0.resources.contains(where: set.resources.contains) }
            return rivals.filter { hasStayedTied($0) || hasMetHold($0) }
        }
    }

    private func hasStayedTied(_ call: Call) -> Bool {
        // The limit of a tie-break without its allowance for distance, because the history has no round trips.
        let limit = (call.waiting ?? .zero) + settings.attemptTimeout * 15 / 8
        // The process measures time with a clock that may be off by a hundredth.
        return call.outcome == .refused("tied") && call.interval.length >= limit - limit / 100
    }

    private func hasKeptPartOfSet(_ call: Call) -> Bool {
        guard call.resources.count > 1, !call.wantsPermit else { return false }
        return holds.values.contains { $0.process == call.process && call.interval.contains($0.from) && $0.until > call.endedAt }
    }

    /// The hold may be that of another rival, which is turned away later.
    private func hasMetHold(_ call: Call) -> Bool {
        guard call.outcome == .refused("contended") else { return false }
        return holds.values.contains { $0.process != call.process && $0.from <= call.endedAt && $0.until >= call.startedAt }
    }
}

extension Operation.What {
    package static let allAskAtOnce = Operation.What.note("all clients ask at once")
}
