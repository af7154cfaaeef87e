import CommandOutput
import Foundation
import RedlockCore
import RedlockNode

/// One lock in the JSON of `redlock inspect` and `redlock list`. The property names are JSON keys, and nil properties are omitted.
struct LockRow: Encodable {
    struct Waiter: Encodable {
        enum Wish: String, Encodable { case read, write }

        let name: String?
        let wants: Wish
    }

    let resource, key: String
    let verdict: LockVerdict.Name
    var kind: LockReading.Kind?
    /// `inspect` sets these only for a held lock. Without a quorum, `list` describes the keys that are in the way (``ListedRow``).
    var holder, holderName: String?
    /// The number of nodes that store the holder's value.
    var heldBy: Int?
    /// The least time for which the lock stays held unless it is released. Nil if it never expires.
    var ttlMs: Int64?
    /// True for a lock in its cooldown, whose verdict is `held`. Otherwise nil.
    let cooldown: Bool?
    let ranAt: Date?
    let fencingToken: UInt64?
    let fencingAgeMs: Int64?
    let sharing: Int?
    let sharingNames: [String]?
    private(set) var waiting: Int?
    private(set) var waitingNames: [String]?
    private(set) var waiters: [Waiter]?
    /// What only `redlock inspect` adds.
    var detail: String?
    var nodes: [NodeRow]?
    var job: JobRow?
    var permitsTaken: Int?

    init(_ lock: LockReading) {
        resource = lock.resource
        key = Escaping.text(lock.key)
        verdict = lock.verdict.name
        kind = lock.kind
        if case .held(let value, let nodes, let left) = lock.verdict, !lock.isTurnstile {
            holder = Escaping.token(value)
            holderName = LockValue.holderName(in: value)
            heldBy = nodes
            ttlMs = left?.milliseconds
        }
        ranAt = lock.verdict.cooldown?.ranAt
        cooldown = ranAt == nil ? nil : true
        fencingToken = lock.fencingToken
        fencingAgeMs = lock.fencingAge?.milliseconds
        let readers = lock.readerTally
        sharing = readers.countIfAny
        sharingNames = readers.namesIfAny
        setWaiters(lock.waiters)
    }

    mutating func setWaiters(_ queue: [QueuedWaiter]) {
        let tally = ClientTally(queue.map(\.name))
        waiting = tally.countIfAny
        waitingNames = tally.namesIfAny
        waiters = queue.isEmpty ? nil : queue.map { Waiter(name: $0.name, wants: $0.wantsToRead ? .read : .write) }
    }
}

/// One semaphore in the JSON of `redlock inspect` and `redlock list`.
struct SemaphoreRow: Encodable {
    let resource: String
    let waiting: Int
    let waitingNames: [String]
    let limits: [Int]?
    /// What only `redlock inspect` adds: the permits that are taken, and true if the keys contradict `--permits`.
    var permits: [LockRow]?
    var limitDiffers: Bool?

    init(_ semaphore: SemaphoreReading) {
        resource = semaphore.name
        waiting = semaphore.waiterTally.count
        waitingNames = semaphore.waiterTally.names
        limits = semaphore.limits.isEmpty ? nil : semaphore.limits
    }
}
