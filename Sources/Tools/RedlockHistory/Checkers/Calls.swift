import RedlockCore

/// One call for a lock, for several locks or for a permit, gathered from the operations on it.
struct Call {
    enum Outcome: Equatable {
        case granted
        case refused(String)
        /// The history does not tell, or the call has not returned.
        case unknown
    }

    let id: Int
    let process: Int
    let startedAt: Instant
    var endedAt = Instant.distantFuture
    var outcome = Outcome.unknown
    /// The locks that the call wants; for a semaphore, its permits.
    var resources: [String]
    var wantsPermit = false
    var isShared = false
    /// Whether the call's client may run Lua scripts.
    var usesScripts = true
    /// Whether the history tells the call's limits. Other calls are not judged, but may be the reason for a refusal.
    var isJudged = false
    /// How long the call waits for a holder; nil for `tryAcquire`.
    var waiting: Nanoseconds?
    /// The leases that the call was granted.
    var leases: [Int] = []

    var interval: Intervals.Interval { startedAt...max(startedAt, endedAt) }

    /// Whether the call joins its client's `LocalWaitQueue`. A call for a permit reads the nodes before it gives up.
    var joinsLocalQueue: Bool { waiting ?? .zero > .zero && usesScripts && !wantsPermit }

    /// All calls of a history, in the order in which they began.
    static func all(in operations: [Operation]) -> [Call] {
        var calls: [Call] = []
        var positions: [Int: Int] = [:]
        var parts: Set<Int> = []
        var byProcess: [Int: [Int]] = [:]
        for operation in operations {
            if case .acquire(let resource) = operation.what {
                positions[operation.lease] = calls.count
                byProcess[operation.process, default: []].append(calls.count)
                calls.append(Call(id: operation.lease, process: operation.process, startedAt: operation.at, resources: [resource]))
            } else if operation.what == .died {
                for position in byProcess.removeValue(forKey: operation.process) ?? [] { calls[position].end(.unknown, at: operation.at) }
            } else if let position = positions[operation.lease] {
                guard case .partOf(let lease) = operation.what, let whole = positions[lease] else {
                    calls[position].apply(operation)
                    continue
                }
                if !calls[whole].wantsPermit { calls[whole].resources += calls[position].resources }
                positions[operation.lease] = whole
                parts.insert(operation.lease)
            }
        }
        return calls.filter { !parts.contains($0.id) }
    }

    private mutating func apply(_ operation: Operation) {
        switch operation.what {
        case .limits(let waiting, let permits, let isShared, let usesScripts):
            isJudged = true
            self.waiting = waiting
            self.isShared = isShared
            self.usesScripts = usesScripts
            guard let permits, let name = resources.first else { return }
            wantsPermit = true
            resources = (0..<max(permits, 0)).map { "\(name)#\($0)" }
        case .granted:
            leases.append(operation.lease)
            end(.granted, at: operation.at)
        case .refused(let reason): end(.refused(reason), at: operation.at)
        case .unknown: end(.unknown, at: operation.at)
        default: break
        }
    }

    /// The first outcome counts, because a later error is that of the body.
    private mutating func end(_ outcome: Outcome, at instant: Instant) {
        guard endedAt == .distantFuture else { return }
        self.outcome = outcome
        endedAt = instant
    }
}

/// When each lock may rightly have been refused to others.
///
/// A call that gets its lock claims it from the request to the release. So does, until it returns, a call that may have had a quorum
/// without using it: one that was cancelled or failed, and one that waits for several locks or for any permit. A call that is only told
/// `contended` claims nothing, because the calls of a tie must not excuse each other.
struct Claims {
    /// By resource, each sorted.
    private var starts: [String: [Instant]] = [:]
    private var ends: [String: [Instant]] = [:]

    init(_ calls: [Call], leases: [Int: HeldLease], _ settings: RunSettings) {
        func add(_ resource: String, from start: Instant, until end: Instant) {
            starts[resource, default: []].append(start - settings.slack)
            ends[resource, default: []].append(end + settings.slack)
        }
        for call in calls {
            for lease in call.leases.compactMap({ leases[$0] }) {
                // `keptUntil` is the least time for which the lock stays taken.
                let kept = lease.keptUntil == nil ? lease.grantedAt : lease.grantedAt + settings.keyLifetime
                add(lease.resource, from: call.startedAt, until: max(lease.endedAt ?? .distantFuture, kept))
            }
            guard Self.mayHoldUnused(call) else { continue }
            for resource in call.resources { add(resource, from: call.startedAt, until: call.endedAt) }
        }
        starts = starts.mapValues { $0.sorted() }
        ends = ends.mapValues { $0.sorted() }
    }

    private static func mayHoldUnused(_ call: Call) -> Bool {
        if call.resources.count > 1, call.waiting ?? .zero > .zero { return true }
        return call.outcome != .granted && call.outcome != .refused("contended")
    }

    /// Whether a call other than `refused` claims `resource` at some time in `window`, which lies within that call.
    func isClaimed(_ resource: String, in window: Intervals.Interval, against refused: Call) -> Bool {
        let begun = starts[resource]?.partitionPoint { $0 > window.upperBound } ?? 0
        let over = ends[resource]?.partitionPoint { $0 >= window.lowerBound } ?? 0
        return begun - over > (Self.mayHoldUnused(refused) ? 1 : 0)
    }
}
