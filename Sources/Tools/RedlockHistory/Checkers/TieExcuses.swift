import RedlockCore

/// Finds the calls that the manual allows to be refused although nobody gets their lock.
struct TieExcuses {
    /// The time for which one attempt had its key on a quorum.
    private struct Hold {
        let process: Int?
        let interval: Intervals.Interval
    }

    private let settings: RunSettings
    private let calls: [Call]
    private let holds: [Hold]
    /// When a late key existed, and such keys and the nodes that were down left no quorum.
    private let blockedByLateKeys: Intervals

    /// Nil if the history does not tell its settings.
    init?(_ operations: [Operation]) {
        guard let settings = RunSettings(recordedIn: operations) else { return nil }
        self.settings = settings
        calls = Call.all(in: operations)
        let lives = KeyLife.all(in: operations, settings)
        holds = Dictionary(grouping: lives, by: \.key.token).values.flatMap { attempt in
            let onQuorum = Intervals(attempt.map(\.interval), depth: settings.nodes / 2 + 1)
            return onQuorum.all.map { Hold(process: attempt[0].process, interval: $0) }
        }
        blockedByLateKeys = Self.timesWithoutQuorum(dueTo: lives.filter(\.isLate), in: operations, settings)
    }

    var excusedCalls: [Call] { tiedSetsAndRivals + calls.filter(hasMetLateKeys) }

    // MARK: A tie for one of several locks

    /// The calls that stayed tied with a part of their locks, and each rival that could find a lock taken or stayed tied as well.
    /// The error of such a call may be the only sign that no body runs (EdgeCases.md#calls).
    private var tiedSetsAndRivals: [Call] {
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
        return holds.contains {
            $0.process == call.process && call.interval.contains($0.interval.lowerBound) && $0.interval.upperBound > call.endedAt
        }
    }

    /// The hold may be that of another rival, which is turned away later.
    private func hasMetHold(_ call: Call) -> Bool {
        call.outcome == .refused("contended") && holds.contains { $0.process != call.process && $0.interval.overlaps(call.interval) }
    }

    // MARK: A request that arrives after its release

    /// A late key looks like that of a holder, whose other keys are on the nodes that are down (Guarantees.md).
    private func hasMetLateKeys(_ call: Call) -> Bool {
        call.outcome == .refused("contended") && blockedByLateKeys.overlaps(call.interval)
    }

    private static func timesWithoutQuorum(dueTo keys: [KeyLife], in operations: [Operation], _ settings: RunSettings) -> Intervals {
        var unusable = Dictionary(grouping: keys, by: \.key.node).mapValues { $0.map(\.interval) }
        for operation in operations where operation.process == Operation.world {
            guard case .impaired(let node, let until, .down) = operation.what, until >= operation.at else { continue }
            unusable[node, default: []].append(operation.at...until)
        }
        let withoutQuorum = Intervals(unusable.values.flatMap { Intervals($0).all }, depth: settings.blockingNodes)
        return Intervals(keys.flatMap { withoutQuorum.parts(in: $0.interval) })
    }
}

/// The time for which one node had the key of an attempt. The history does not tell for which resource.
private struct KeyLife {
    let key: StoredKey
    let process: Int?
    /// Whether the node had executed the key's release or rollback before it stored the key.
    let isLate: Bool
    /// Ends with the key's deletion, or when it must have expired unless it was extended.
    var interval: Intervals.Interval

    static func all(in operations: [Operation], _ settings: RunSettings) -> [KeyLife] {
        var owners: [UInt64: Int] = [:]
        var released: Set<StoredKey> = []
        var stored: [StoredKey: KeyLife] = [:]
        var deleted: [KeyLife] = []
        for operation in operations {
            switch operation.what {
            case .tried(let token):
                owners[token] = operation.process
            case .stored(let node, let token):
                let key = StoredKey(node: node, token: token)
                let untilExpiry = (operation.at...operation.at).extended(by: max(settings.keyLifetime, .zero))
                stored[key] = KeyLife(key: key, process: owners[token], isLate: released.contains(key), interval: untilExpiry)
            case .deleted(let node, let token, _):
                let key = StoredKey(node: node, token: token)
                released.insert(key)
                guard var life = stored.removeValue(forKey: key) else { continue }
                life.interval = life.interval.clamped(to: Instant.distantPast...operation.at)
                deleted.append(life)
            default: break
            }
        }
        return deleted + stored.values
    }
}
