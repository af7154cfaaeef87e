import CommandOutput
import Foundation
import RedlockCore
import RedlockNode

/// The state of `redlock watch`: it compares each sample with the previous one to derive events and rates. Pure.
struct WatchModel: Sendable {
    /// The latest sample. Before the first one, it has only the names of the nodes.
    private(set) var sample = WatchSample()
    /// The recent round-trip times by node name, oldest first. Nil stands for a sample without an answer.
    private(set) var roundTrips: [String: [Duration?]] = [:]
    /// The locks that are held or contended, or were recently.
    private(set) var locks: [[UInt8]: Lock] = [:]
    /// The recent events, oldest first.
    private(set) var events: [WatchEvent] = []

    private let prefix: String
    private var samples = 0
    /// The times of recent grants and losses, for their rates per second.
    private var grants: [Duration] = []
    private var losses: [Duration] = []

    /// The period over which grants and losses per second are averaged.
    private static let rateWindow = Duration.seconds(10)
    /// The number of round trips to keep for each node.
    private static let historyLength = 24
    private static let eventLimit = 200

    /// The tracked state of one lock. Times are measured from the first sample.
    struct Lock: Sendable {
        let resource: String
        var verdict = LockVerdict.free
        var fencing: UInt64?
        var waiting = 0
        var sharing = 0
        /// The value that the lock's last confirmed holder stored on the nodes. It is kept while it is uncertain who
        /// holds the lock.
        var holder: [UInt8]?
        /// When the holder was first seen.
        var heldSince: Duration?
        /// When the lock expires unless it is extended.
        var endsAt: Duration?
        /// The longest ttl that was seen with this holder.
        var longestTTL: Duration?
        var grants = 0
        /// Whether `redlock watch` has already reported that some nodes store this lock but no holder has a quorum.
        var isReported = false

        /// Whether `holder` is the value of a cooldown, whose end is no loss.
        var isCooldown: Bool { holder.flatMap { Cooldown(value: $0) } != nil }
    }

    init(nodes names: [String], prefix: String) {
        sample.nodes = names.map { NodeRow($0) }
        self.prefix = prefix
    }

    var nodes: [NodeRow] { sample.nodes }

    var summary: WatchSummary {
        let verdicts: [LockVerdict.Name: Int] = locks.values.reduce(into: [:]) { $0[$1.verdict.name, default: 0] += 1 }
        func rate(_ times: [Duration]) -> Double {
            let span = min(max(sample.elapsed, .seconds(1)), Self.rateWindow) / .seconds(1)
            return (Double(times.count) / span * 100).rounded() / 100
        }
        return WatchSummary(
            at: sample.date, nodes: nodes.count, voting: nodes.count { $0.state == .votes || $0.state == .unseen },
            quorum: Quorum(nodes: nodes.count).needed, held: verdicts[.held] ?? 0, contended: verdicts[.split] ?? 0,
            unknown: (verdicts[.unknown] ?? 0) + (verdicts[.quarantined] ?? 0),
            cooldowns: locks.values.count { $0.verdict.cooldown != nil }, grantsPerS: rate(grants),
            lossesPerS: rate(losses),
            complete: sample.isComplete && !sample.isTruncated)
    }

    /// Updates the state with a new sample, and returns the events that describe what has changed since the previous one.
    @discardableResult
    mutating func take(_ sample: WatchSample) -> [WatchEvent] {
        var newEvents = zip(nodes, sample.nodes).compactMap { change(from: $0.state, to: $1, at: sample.date) }
        self.sample = sample
        for node in nodes {
            let trip = node.roundTripUs.map { Duration.microseconds($0) }
            roundTrips[node.node] = (roundTrips[node.node, default: []] + [trip]).suffix(Self.historyLength)
        }
        for (key, snapshots) in sample.locks.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            if let event = update(key, with: snapshots) { newEvents.append(event) }
        }
        // Forget the locks that the sampler has stopped tracking, because they have been free for a while.
        locks = locks.filter { sample.locks[$0.key] != nil }
        samples += 1
        grants.removeAll { $0 <= sample.elapsed - Self.rateWindow }
        losses.removeAll { $0 <= sample.elapsed - Self.rateWindow }
        events = (events + newEvents).suffix(Self.eventLimit)
        return newEvents
    }

    private func change(from before: NodeRow.State?, to node: NodeRow, at date: Date) -> WatchEvent? {
        // In the first sample, a node that votes is not worth an event.
        guard let state = node.state, before != state, before != nil || state != .votes else { return nil }
        return WatchEvent(event: .node(state), at: date, node: node.node, detail: node.vote)
    }

    /// Updates one lock from what the nodes store now, and returns an event if it has changed.
    private mutating func update(_ key: [UInt8], with snapshots: [LockSnapshot]) -> WatchEvent? {
        let old = locks[key]
        var lock = old ?? Lock(resource: Escaping.text(key.dropFirst(prefix.utf8.count)))
        lock.verdict = LockVerdict(snapshots)
        lock.fencing = snapshots.compactMap(\.fencing).max()
        lock.isReported = false
        lock.waiting = snapshots.map(\.waitingCount).max() ?? 0
        lock.sharing = snapshots.map(\.sharingCount).max() ?? 0
        defer { locks[key] = lock }

        switch lock.verdict {
        case .held(let token, let count, let atLeast):
            return noteHeld(
                &lock, was: old, by: token, atLeast: atLeast, nodes: "on \(NodeShare(count, of: snapshots.count))")
        case .free: return noteFree(&lock, was: old)
        case .split(let how, _): return noteSplit(&lock, was: old, snapshots, how: how)
        // The events of the nodes already explain these verdicts.
        case .unknown, .quarantined: return nil
        }
    }

    private mutating func noteHeld(
        _ lock: inout Lock, was old: Lock?, by token: [UInt8], atLeast: Duration?, nodes: String
    ) -> WatchEvent? {
        let elapsed = sample.elapsed
        let isSameHolder = token == old?.holder
        lock.holder = token
        lock.heldSince = isSameHolder ? old?.heldSince : elapsed
        lock.endsAt = atLeast.map { elapsed + $0 }
        lock.longestTTL = atLeast.map { isSameHolder ? max($0, old?.longestTTL ?? $0) : $0 }
        guard !isSameHolder else { return nil }
        let cooldown = lock.verdict.cooldown
        let cooldownText = cooldown.map { "in its cooldown \(nodes): \($0.summary(left: atLeast))" }
        if let cooldown, let cooldownText, isLeft(cooldown, by: old) { return event(.cooldown, cooldownText, of: lock) }
        let isExpired = hasExpired(old)
        if isExpired { losses.append(elapsed) }
        // A lock that the scan has only just discovered may have been granted long ago.
        if old == nil && (samples == 0 || !sample.knewAllLocks) {
            return event(.held, cooldownText ?? "held \(nodes)", of: lock)
        }
        let detail = cooldownText.map { "granted, and already \($0)" } ?? "granted \(nodes)"
        return noteGrant(&lock, detail + (isExpired ? ", the one before expired" : ""))
    }

    /// Whether the holder of the previous sample has left this cooldown, as far as their names tell.
    private func isLeft(_ cooldown: Cooldown, by old: Lock?) -> Bool {
        guard let old, let holder = old.holder, !old.isCooldown, holder != LockValue.shared else { return false }
        // A cooldown shortens a long name.
        return Cooldown(grantedAtMs: 0, holder: LockValue(holder).name).holder == cooldown.holder
    }

    private mutating func noteFree(_ lock: inout Lock, was old: Lock?) -> WatchEvent? {
        lock.holder = nil
        lock.heldSince = nil
        lock.endsAt = nil
        if old?.isCooldown == true {
            return event(isPastExpiry(old) ? .ended : .released, "its cooldown is over", of: lock)
        }
        if hasExpired(old) {
            losses.append(sample.elapsed)
            return event(.expired, "expired: its holder did not release it", of: lock)
        }
        if isPastExpiry(old) { return event(.ended, "released or expired between two looks", of: lock) }
        if old?.holder != nil { return event(.released, "released", of: lock) }
        guard let before = old?.fencing, let after = lock.fencing, after > before else { return nil }
        return noteGrant(&lock, "granted and released between two looks")
    }

    private mutating func noteSplit(_ lock: inout Lock, was old: Lock?, _ snapshots: [LockSnapshot], how: String)
        -> WatchEvent?
    {
        // The nodes are not read at the same instant, so a lock that changes hands can seem split in one sample.
        let isConfirmed = if case .split = old?.verdict { true } else { samples == 0 }
        guard isConfirmed else { return nil }
        lock.isReported = true
        if let holder = old?.holder, old?.isCooldown == false, snapshots.contains(where: { $0.token == holder }) {
            lock.holder = nil
            lock.heldSince = nil
            losses.append(sample.elapsed)
            return event(.lost, "lost its quorum: \(how)", of: lock)
        }
        return old?.isReported == true ? nil : event(.contended, how, of: lock)
    }

    private mutating func noteGrant(_ lock: inout Lock, _ detail: String) -> WatchEvent {
        lock.grants += 1
        grants.append(sample.elapsed)
        return event(.granted, detail, of: lock)
    }

    /// Whether the ttl that was last read for the lock has run out by the time of the current sample.
    private func isPastExpiry(_ lock: Lock?) -> Bool {
        guard let lock, lock.holder != nil, let endsAt = lock.endsAt else { return false }
        return endsAt <= sample.elapsed
    }

    /// Whether the previous holder evidently let the lock expire.
    ///
    /// Clients extend a lock after a third of its ttl. If less than half was left in the previous sample, the holder
    /// had stopped extending it. Otherwise it may have extended the lock again and then released it.
    private func hasExpired(_ lock: Lock?) -> Bool {
        guard let lock, !lock.isCooldown, isPastExpiry(lock), case .held(_, _, let left?) = lock.verdict, let longest = lock.longestTTL
        else { return false }
        return left < longest / 2
    }

    private func event(_ change: WatchEvent.LockChange, _ detail: String, of lock: Lock) -> WatchEvent {
        let holder: [UInt8]? = if case .held(let token, _, _) = lock.verdict { token } else { nil }
        let cooldown = lock.verdict.cooldown
        return WatchEvent(
            event: .lock(change), at: sample.date, resource: lock.resource, holder: holder.map(Escaping.token),
            holderName: holder.flatMap(LockValue.holderName), fencingToken: lock.fencing,
            cooldown: cooldown == nil ? nil : true, ranAt: cooldown?.ranAt, detail: detail)
    }
}
