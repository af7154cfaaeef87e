import CommandOutput
import Redlock
import RedlockCore
import RedlockNode

/// The role that a key would have in a semaphore (Protocol.md#permits). Only its name tells, so a plain lock such as `issue#12`
/// looks like a permit too.
struct SemaphorePart: Sendable, Hashable {
    enum Role: Sendable, Hashable {
        case permit(slot: Int)
        case turnstile(limit: Int)
    }

    let semaphore: String
    let role: Role

    /// A turnstile has the ttl of a reservation. A key that lasts much longer is a lock whose name only looks like a turnstile's.
    private static let longestTurnstileTTL = (HandoverPolicy.reservationTTL * 3 / 2).duration

    init?(_ resource: String, _ snapshots: [LockSnapshot]) {
        guard let mark = resource.utf8.lastIndex(of: UInt8(ascii: "#")) else { return nil }
        let digits = resource[mark...].drop { !$0.isWholeNumber }
        let values = snapshots.compactMap(\.token)
        guard let number = Int(digits), values.isEmpty || values.contains(where: Self.isWrittenBySemaphore) else { return nil }
        semaphore = String(decoding: resource.utf8[..<mark], as: UTF8.self)
        let isShortLived = snapshots.allSatisfy { $0.token == nil || $0.ttl ?? .seconds(Int32.max) <= Self.longestTurnstileTTL }
        if number < SemaphoreNames.permitCounts.upperBound, resource == SemaphoreNames.permit(number, of: semaphore) {
            role = .permit(slot: number)
        } else if isShortLived, resource == SemaphoreNames.turnstile(of: semaphore, permits: number) {
            role = .turnstile(limit: number)
        } else {
            return nil
        }
    }

    private static func isWrittenBySemaphore(_ value: [UInt8]) -> Bool {
        KeyUse.hasOurFormat(value) && value != LockValue.shared || Cooldown(value: value) != nil
    }
}

/// What the locks behind a semaphore say about it as a whole. Pure.
///
/// The nodes do not store the limit. It shows only in the name of the turnstile, while a client waits. Otherwise the highest
/// slot in use is a lower bound, and a weak one, because clients choose their slots at random.
struct SemaphoreReading: Sendable {
    let name: String
    /// The permits that are or may be taken, in the order of their slots.
    private(set) var permits: [LockReading] = []
    /// The limits of the clients that wait, in ascending order. There are several only if the clients disagree.
    private(set) var limits: [Int] = []
    /// The clients that wait for any permit, in the order in which they will be served.
    private(set) var waiters: [QueuedWaiter] = []
    private var highestSlot = -1

    /// - Parameter locks: any of the semaphore's permits and turnstiles.
    init(_ name: String, _ locks: [LockReading]) {
        self.name = name
        var atPermits: [QueuedWaiter] = []
        var slots: [Int: LockReading] = [:]
        var turnHolders: Set<String?> = []
        for lock in locks {
            switch lock.part?.role {
            case .permit(let slot):
                atPermits += lock.waiters
                if lock.hasValue, lock.verdict.name != .split, !lock.verdict.isForeign { slots[slot] = lock }
            case .turnstile(let limit):
                guard let first = lock.waiters.first else { continue }
                limits.append(limit)
                turnHolders.insert(first.name)
                waiters += lock.waiters
            case nil: continue
            }
        }
        limits.sort()
        permits = slots.sorted { $0.key < $1.key }.map(\.value)
        highestSlot = slots.keys.max() ?? -1
        // The turnstile's holder also waits in the queues of the permits, as do clients that know no turnstile.
        var clients: Set<ArraySlice<UInt8>> = []
        waiters += atPermits.filter { !turnHolders.contains($0.name) && clients.insert($0.clientID).inserted }
    }

    /// The semaphores that these locks belong to, in the order of their names.
    static func all(among locks: some Sequence<LockReading>) -> [SemaphoreReading] {
        let parts = locks.compactMap { lock in lock.part.map { (name: $0.semaphore, lock: lock) } }
        let byName = Dictionary(grouping: parts) { Array($0.name.utf8) }
        return parts.map(\.name).distinctNames.map { SemaphoreReading($0, byName[Array($0.utf8), default: []].map(\.lock)) }
    }

    var isInUse: Bool { !permits.isEmpty || !waiters.isEmpty }
    var takenCount: Int { permits.count { $0.verdict.name == .held } }
    var holderTally: ClientTally { ClientTally(permits.flatMap(\.holders).map(\.name)) }
    var waiterTally: ClientTally { ClientTally(waiters.map(\.name)) }

    /// Whether the keys show that some client has another limit than this.
    func contradicts(limit: Int) -> Bool { highestSlot >= limit || limits.contains { $0 != limit } }

    /// A sentence such as `a semaphore with 2 permits taken; its limit is 2`. Without a turnstile, the permits may be plain locks.
    var summary: String {
        let doubtful = permits.count - takenCount
        let taken = "\(takenCount) \(takenCount == 1 ? "permit" : "permits") taken" + (doubtful > 0 ? ", and perhaps \(doubtful) more" : "")
        guard let highestLimit = limits.last else {
            return "going by the names of other locks, a semaphore with \(taken); its limit is at least \(highestSlot + 1)"
        }
        if limits.count == 1, !contradicts(limit: highestLimit) { return "a semaphore with \(taken); its limit is \(highestLimit)" }
        let higher = highestSlot >= highestLimit ? ["at least \(highestSlot + 1)"] : []
        return "a semaphore with \(taken); its clients have different limits: \((limits.map { "\($0)" } + higher).joined(separator: ", "))"
    }
}
