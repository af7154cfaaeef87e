import RedlockCore

/// Finds the calls that the manual allows to be refused although nobody gets their lock.
struct TieExcuses {
    /// The time for which one attempt had its key on a quorum.
    private struct Hold {
        let process: Int?
        let interval: Intervals.Interval

        func isTaken(by call: Call) -> Bool { process == call.process && call.interval.contains(interval.lowerBound) }
    }

    private let settings: RunSettings
    private let calls: [Call]
    private let holds: [Hold]
    /// The holds that their clients could not count, because they replaced a connection while a grant was on its way.
    private let uncountedHolds: [Hold]
    /// When the late keys of one attempt looked like a holder.
    private let blockedByLateKeys: Intervals

    /// Nil if the history does not tell its settings.
    init?(_ operations: [Operation]) {
        guard let settings = RunSettings(recordedIn: operations) else { return nil }
        self.settings = settings
        calls = Call.all(in: operations)
        let lives = KeyLife.all(in: operations, settings)
        let attempts = Dictionary(grouping: lives, by: \.key.token).values
        holds = attempts.flatMap { Self.holds(of: $0, settings) }
        let uncounted = attempts.filter { attempt in attempt.count { !$0.isReplyAbandoned } <= settings.nodes / 2 }
        uncountedHolds = uncounted.flatMap { Self.holds(of: $0, settings) }
        let lateAttempts = Dictionary(grouping: lives.filter(\.isLate), by: \.key.token).values
        blockedByLateKeys = Intervals(lateAttempts.flatMap { Self.apparentHolds(of: $0, in: operations, settings) })
    }

    private static func holds(of attempt: [KeyLife], _ settings: RunSettings) -> [Hold] {
        let onQuorum = Intervals(attempt.map(\.interval), depth: settings.nodes / 2 + 1)
        return onQuorum.all.map { Hold(process: attempt[0].process, interval: $0) }
    }

    var excusedCalls: [Call] { tiedSetsAndRivals + calls.filter(hasMetLateKeys) }

    /// The part of a call in which it must have seen a holder: from the last attempt of its wait. Nil unless it ended as `contended`.
    private func sightingOfHolder(by call: Call) -> Intervals.Interval? {
        guard call.outcome == .refused("contended") else { return nil }
        let afterWait = call.interval.length - (call.waiting ?? .zero)
        return call.interval.suffix(lasting: max(afterWait + settings.attemptTimeout, .zero))
    }

    /// Like `sightingOfHolder`, but nil if the keys of one attempt cannot explain the refusal, because they block only one permit.
    private func sightingOfBlockingAttempt(by call: Call) -> Intervals.Interval? {
        call.wantsPermit && call.resources.count > 1 ? nil : sightingOfHolder(by: call)
    }

    // MARK: A tie for one of several locks

    /// The calls that stayed tied with a part of their locks, and each rival that could find a lock taken or stayed tied as well.
    /// The error of such a call may be the only sign that no closure runs (Guarantees.md#inexact-answers).
    ///
    /// For example, A has acquired one lock, and keeps it while the votes for another lock are tied. B finds the first lock held, or
    /// is tied too, and gives up. A then runs out of time and gives up as well.
    private var tiedSetsAndRivals: [Call] {
        calls.filter { hasStayedTied($0) && hasKeptPartOfSet($0) }.flatMap { set in
            let rivals = calls.filter { $0.interval.overlaps(set.interval) && $0.resources.contains(where: set.resources.contains) }
            return rivals.filter { hasStayedTied($0) || hasMetHold($0, ofOneOf: rivals) }
        }
    }

    private func hasStayedTied(_ call: Call) -> Bool {
        // The limit in `LeaseMachine.probeHolders`, without its allowance for distance: the history lacks each client's round trips.
        let limit = (call.waiting ?? .zero) + settings.attemptTimeout * 15 / 8
        // The process measures time with a clock that may be off by a hundredth.
        return call.outcome == .refused("tied") && call.interval.length >= limit - limit / 100
    }

    private func hasKeptPartOfSet(_ call: Call) -> Bool {
        guard call.resources.count > 1, !call.wantsPermit else { return false }
        let kept = holds(takenBy: call).count { $0.interval.upperBound > call.endedAt }
        return (1..<call.resources.count).contains(kept)
    }

    /// The hold may be that of another rival, which is turned away later.
    private func hasMetHold(_ call: Call, ofOneOf rivals: [Call]) -> Bool {
        guard let sighting = sightingOfHolder(by: call) else { return false }
        let ownRivals = rivals.filter { $0.process != call.process && $0.resources.contains(where: call.resources.contains) }
        return ownRivals.flatMap(holds(takenBy:)).contains { $0.interval.overlaps(sighting) }
    }

    private func holds(takenBy call: Call) -> [Hold] {
        holds.filter { $0.isTaken(by: call) }
    }

    // MARK: A grant on a connection that was replaced

    /// Whether a call found a rival's key on a quorum, and the rival had to roll that attempt back, because it had abandoned one of the
    /// grants with its connection (C8). Only the rival's retry can get the lock then (Guarantees.md#inexact-answers).
    ///
    /// For example, A stores its key on a bare majority of the nodes. B finds that key, and gives up. One of A's connections is slow,
    /// so A replaces it before that node's vote arrives. A can't count a vote that it never received, so it rolls back and retries.
    /// The lock had no holder during B's call, and then goes to A or to a third client.
    func hasMetUncountedHold(_ call: Call) -> Bool {
        guard let sighting = sightingOfBlockingAttempt(by: call) else { return false }
        let rivals = calls.filter { $0.id != call.id && $0.resources.contains(where: call.resources.contains) }
        return uncountedHolds.contains { hold in
            hold.interval.overlaps(sighting) && rivals.contains { hold.isTaken(by: $0) }
        }
    }

    // MARK: A request that arrives after its release

    private func hasMetLateKeys(_ call: Call) -> Bool {
        guard let sighting = sightingOfBlockingAttempt(by: call) else { return false }
        return blockedByLateKeys.overlaps(sighting)
    }

    /// When the keys of one attempt looked like those of a holder whose other keys are on the nodes that cannot vote
    /// (Guarantees.md#inexact-answers). Protocol.md#slow-nodes shows how a request arrives after its release.
    private static func apparentHolds(of keys: [KeyLife], in operations: [Operation], _ settings: RunSettings) -> [Intervals.Interval] {
        var mayHaveKey = Dictionary(grouping: keys, by: \.key.node).mapValues { $0.map(\.interval) }
        for operation in operations where operation.process == Operation.world {
            guard case .impaired(let node, let until, .down) = operation.what, until >= operation.at else { continue }
            mayHaveKey[node, default: []].append(operation.at...until)
        }
        let onQuorum = Intervals(mayHaveKey.values.flatMap { Intervals($0).all }, depth: settings.nodes / 2 + 1)
        return keys.flatMap { onQuorum.parts(in: $0.interval) }
    }
}

/// The time for which one node had the key of an attempt. The history does not tell for which resource.
private struct KeyLife {
    let key: StoredKey
    let process: Int?
    /// Whether the node had executed the key's release or rollback before it first stored the key, which shows that the
    /// request's connection was replaced.
    let isLate: Bool
    /// Ends with the key's deletion, or when it must have expired unless it was extended.
    var interval: Intervals.Interval
    /// Whether the key's process abandoned this node's replies while the node had the key.
    var isReplyAbandoned = false

    static func all(in operations: [Operation], _ settings: RunSettings) -> [KeyLife] {
        // A node's clock may be off by a hundredth.
        let lifetime = max(settings.maxTTL + settings.maxTTL / 100, .zero)
        var owners: [UInt64: Int] = [:]
        var released: Set<StoredKey> = []
        var everStored: Set<StoredKey> = []
        var stored: [StoredKey: KeyLife] = [:]
        var deleted: [KeyLife] = []
        for operation in operations {
            switch operation.what {
            case .tried(let token):
                owners[token] = operation.process
            case .stored(let node, let token):
                let key = StoredKey(node: node, token: token)
                let isLate = released.contains(key) && !everStored.contains(key)
                everStored.insert(key)
                stored[key] = KeyLife(key: key, process: owners[token], isLate: isLate, interval: operation.at...operation.at + lifetime)
            case .deleted(let node, let token, _):
                let key = StoredKey(node: node, token: token)
                released.insert(key)
                guard var life = stored.removeValue(forKey: key) else { continue }
                life.interval = life.interval.clamped(to: Instant.distantPast...operation.at)
                deleted.append(life)
            case .abandonsReplies(let node):
                for (key, life) in stored where life.process == operation.process && life.interval.contains(operation.at) {
                    if key.node == node { stored[key]?.isReplyAbandoned = true }
                }
            default: break
            }
        }
        return deleted + stored.values
    }
}
