import RedlockCore
import RedlockNode

@testable import RedlockCLI

/// The value that a client of this name stores in a lock's key. Different names, or numbers, have different tokens.
func lockValue(_ name: String?, number: UInt64 = 0) -> String {
    let token = LockToken(high: LockValue.hash(Array((name ?? "").utf8)), low: number).wireForm
    return name.map { "\(token) \($0)" } ?? token
}

extension LockSnapshot {
    static let free = LockSnapshot(state: .free)
    static let down = LockSnapshot(state: .unavailable(NodeFault(.notConnected, "is down")))

    /// A node that stores this value, and has run for an hour. Its counter is a minute old.
    static func holding(_ value: String, left: Duration? = .seconds(20), counter: UInt64? = nil, waiters: [QueuedWaiter] = [])
        -> LockSnapshot
    {
        LockSnapshot(
            state: .held(token: Array(value.utf8), ttl: left), fencing: counter, fencingAge: counter == nil ? nil : .seconds(60),
            waiters: waiters, continuity: .seconds(3600))
    }

    /// A node on which the clients of these names share the lock.
    static func sharing(_ names: [String], left: Duration = .seconds(20), waiters: [QueuedWaiter] = []) -> LockSnapshot {
        let shares = names.map { ReaderShare(value: Array(lockValue($0).utf8), left: left) }
        return LockSnapshot(state: .held(token: LockValue.shared, ttl: left), waiters: waiters, shares: shares)
    }
}

extension QueuedWaiter {
    init(_ name: String?, call: UInt64 = 1, wantsToRead: Bool = false) {
        self.init(member: Array(lockValue(name, number: call).utf8), value: Array(lockValue(name).utf8), wantsToRead: wantsToRead)
    }
}

extension LockReading {
    static let free = LockReading("free", [.free])

    init(_ resource: String, _ snapshots: [LockSnapshot]) { self.init(key: Array(resource.utf8), resource: resource, snapshots) }

    /// A lock for which three nodes store the same.
    init(_ resource: String, onAll snapshot: LockSnapshot) { self.init(resource, [snapshot, snapshot, snapshot]) }
}

extension LockRemoval.Outcome {
    init(state: LockSnapshot.State, isReleased: Bool = false) { self.init(snapshot: LockSnapshot(state: state), isReleased: isReleased) }
}

extension ForcedFence {
    /// The fence of a release of `lock`, whose nodes' clocks are at most 10 s apart.
    init(of lock: LockReading, after: LockReading? = nil) {
        self.init(before: lock, after: after ?? lock, clockTolerance: .seconds(10), template: CommandTemplate())
    }
}

extension ReadingBatch {
    init(at time: Duration, _ locks: [LockReading]) { self.init(moment: time...time, isFirst: time == .zero, locks: locks) }
}

extension WatchSample {
    /// A sample of one node that votes, and whose keys were all searched.
    init(at time: Duration, _ locks: [LockReading]) {
        self.init(batch: ReadingBatch(at: time, locks), nodes: [NodeRow("a", nil, nil)], coverage: .all)
    }
}

extension WatchModel {
    /// Watches as the command does, with a sample in each `interval` and the expiry checks in between, and returns the events.
    ///
    /// - Parameter nodes: what the nodes store at a time, and which markers of forced releases they have.
    mutating func watch(for length: Duration, every interval: Duration = .seconds(1), _ nodes: (Duration) -> ReadingBatch) -> [WatchEvent] {
        var events: [WatchEvent] = []
        func batch(at time: Duration, keys: [[UInt8]]? = nil) -> ReadingBatch {
            var batch = nodes(time)
            batch.locks.removeAll { keys?.contains($0.key) == false }
            let wanted = markers(before: batch.locks)
            batch.markers = batch.markers.filter { wanted.contains($0.key) }
            return batch
        }
        for number in 0...Int(length / interval) {
            var sample = WatchSample(at: .zero, [])
            sample.batch = batch(at: interval * number)
            events += take(sample)
            while let dueAt = expiryCheckAt, dueAt < interval * (number + 1) {
                events += take(batch(at: dueAt, keys: keysDueForExpiryCheck(at: dueAt)))
            }
        }
        return events
    }
}

extension [WatchEvent] {
    /// Each event's name, with the client that it names.
    var stories: [String] { map { [$0.event.name, $0.holderName].compactMap(\.self).joined(separator: " ") } }
}
