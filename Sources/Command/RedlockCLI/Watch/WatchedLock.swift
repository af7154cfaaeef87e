import CommandOutput
import Foundation
import RedlockCore

/// What `redlock watch` knows of one lock. It compares each reading with those before it to derive events. Pure.
struct WatchedLock: Sendable {
    /// The latest reading.
    private(set) var reading: LockReading
    /// The holders, oldest first. They are kept while it is uncertain who holds the lock.
    private(set) var tenures: [Tenure] = []
    private(set) var grants = 0
    /// Whether the votes are split, and not just changing. The nodes are not read at the same instant, so a lock that changes hands
    /// can seem split in one read.
    private(set) var isSplit = false
    /// The lock's cooldown, and the earliest time at which it expires.
    private var cooldown: (value: Cooldown, endsAt: Duration)?
    /// The ttl that the marker of a forced release of readers had in the previous read. Later readers find that marker too.
    private var readersMarker: Duration?
    /// The read in which that marker was new.
    private var readersForcedAt: Duration?
    /// The highest fencing counter in the earlier reads. The nodes delete a counter within seconds of the release.
    private var highestToken: UInt64 = 0
    private var isNew = true

    init(_ reading: LockReading) { self.reading = reading }

    var heldSince: Duration? { tenures.first?.since }
    var expiryCheckAt: Duration? { tenures.compactMap(\.expiryCheckAt).min() }

    /// The markers that would show a forced release of the holders that `next` lacks.
    func markers(before next: LockReading) -> [ForcedRelease] {
        let present = Set(next.holders.map(\.value))
        let gone = tenures.filter { !$0.isShare && !present.contains($0.value) }.map(\.value)
        let hasReaders = next.kind == .shared || tenures.contains(where: \.isShare)
        return (gone + (hasReaders ? [LockValue.shared] : [])).map { ForcedRelease(key: next.key, value: $0) }
    }

    mutating func doubtNodes() {
        for index in tenures.indices { tenures[index].doubtNodes() }
    }

    /// Takes the next reading, and returns what has happened since the previous one: endings first, and then grants.
    ///
    /// - Parameter mayBeOld: whether a lock that has not been read before may have been held all along.
    mutating func take(_ next: LockReading, in batch: ReadingBatch, mayBeOld: Bool) -> [WatchEvent] {
        let previous = reading
        let wasSplit = isSplit
        highestToken = max(highestToken, previous.fencingToken ?? 0)
        let isDiscovered = isNew && mayBeOld
        reading = next
        isSplit = next.verdict.name == .split && !next.isTurnstile && (isNew ? batch.isFirst : next.hasSameValue(as: previous))
        defer { isNew = false }
        guard !next.isTurnstile else {
            // A lock with such a name is taken for a turnstile once its ttl is as short.
            tenures = []
            return []
        }

        let hadCooldown = cooldown != nil
        var endings = endTenures(in: batch)
        var events = endings.compactMap(\.tenure.unreportedGrant)
        let cooldownEvents = follow(cooldownIn: batch, endings: &endings, isDiscovered: isDiscovered)
        events += endings.map { event(for: $0.ending, of: $0.tenure, at: batch.date) } + cooldownEvents
        beginTenures(in: batch, hasWaited: !isNew && !previous.waiters.isEmpty, isDiscovered: isDiscovered)
        for index in tenures.indices where !tenures[index].mayBeReservation {
            if let grant = tenures[index].unreportedGrant.take() { events.append(grant) }
        }
        if isSplit, !wasSplit { events.append(event(.contended, next.summary, at: batch.date)) }
        let hasRisen = next.fencingToken ?? 0 > highestToken
        if next.verdict == .free, previous.verdict == .free, !hadCooldown, hasRisen {
            events.append(grant("granted and released between two looks", isDiscovered: false, at: batch.date))
        }
        grants += events.count { $0.event == .lock(.granted) }
        return events
    }

    // MARK: Holders

    private typealias Ended = (tenure: Tenure, ending: Tenure.Ending)

    private mutating func endTenures(in batch: ReadingBatch) -> [Ended] {
        let marker = batch.markers[ForcedRelease(key: reading.key, value: LockValue.shared)]
        if let marker, marker > readersMarker ?? .zero { readersForcedAt = batch.moment.upperBound }
        readersMarker = marker

        let holders = Dictionary(reading.holders.map { ($0.value, $0) }) { first, _ in first }
        let newcomers = newHolders
        var remaining: [Tenure] = []
        var endings: [Ended] = []
        for var tenure in tenures {
            if let holder = holders[tenure.value] {
                tenure.see(holder, of: reading, at: batch.moment)
            } else if !isForced(tenure, in: batch), newcomers.contains(where: tenure.isClaimed) {
                continue
            } else if let ending = tenure.miss(
                in: reading, at: batch.moment, isForced: isForced(tenure, in: batch), isSplitSettled: isSplit)
            {
                endings.append((tenure, ending))
                continue
            }
            remaining.append(tenure)
        }
        tenures = remaining
        return endings
    }

    private func isForced(_ tenure: Tenure, in batch: ReadingBatch) -> Bool {
        guard tenure.isShare else { return batch.markers[ForcedRelease(key: reading.key, value: tenure.value)] != nil }
        // Markers are read after the locks, so a marker can show one read before the readers are gone.
        return readersForcedAt.map { $0 > tenure.since && $0 >= tenure.seenAt.upperBound } ?? false
    }

    private var newHolders: [LockReading.Holder] {
        let known = Set(tenures.map(\.value))
        return reading.holders.filter { !known.contains($0.value) }
    }

    private mutating func beginTenures(in batch: ReadingBatch, hasWaited: Bool, isDiscovered: Bool) {
        for holder in newHolders {
            var tenure = Tenure(holder, of: reading, at: batch.moment, hasWaited: hasWaited)
            let detail = "\(isDiscovered ? "held" : "granted")\(tenure.isShare ? " as a reader" : "") \(onNodes)"
            tenure.unreportedGrant = grant(detail, isDiscovered: isDiscovered, at: batch.date).naming(tenure)
            tenures.append(tenure)
        }
    }

    // MARK: Cooldowns

    /// Reports the beginning or the end of a cooldown. Its beginning stands for the release that has left it, and takes that
    /// out of `endings`.
    private mutating func follow(cooldownIn batch: ReadingBatch, endings: inout [Ended], isDiscovered: Bool) -> [WatchEvent] {
        let previous = cooldown
        guard let present = reading.verdict.cooldown, case .held(_, _, let left?) = reading.verdict else {
            guard [.free, .held].contains(reading.verdict.name) else { return [] }
            cooldown = nil
            guard let previous, reading.verdict == .free else { return [] }
            return [event(previous.endsAt <= batch.moment.upperBound ? .ended : .released, "its cooldown has expired", at: batch.date)]
        }
        cooldown = (present, batch.moment.lowerBound + left)
        guard previous?.value.grantedAtMs != present.grantedAtMs else { return [] }
        let text = "in its cooldown \(onNodes): \(present.summary(left: left))"
        let release = endings.firstIndex { tenure, ending in
            // A cooldown shortens a long name.
            !ending.isLoss && !tenure.isShare && Cooldown(grantedAtMs: 0, holder: LockValue(tenure.value).name).holder == present.holder
        }
        guard let release else {
            return [grant(isDiscovered ? text : "granted, and already \(text)", isDiscovered: isDiscovered, at: batch.date).naming(present)]
        }
        endings.remove(at: release)
        return [event(.cooldown, text, at: batch.date).naming(present)]
    }

    // MARK: Events

    private var onNodes: String {
        guard case .held(_, let nodes, _) = reading.verdict else { return "" }
        return "on \(NodeShare(nodes, of: reading.snapshots.count))"
    }

    private func grant(_ detail: String, isDiscovered: Bool, at date: Date) -> WatchEvent {
        event(isDiscovered ? .held : .granted, detail, at: date)
    }

    private func event(for ending: Tenure.Ending, of tenure: Tenure, at date: Date) -> WatchEvent {
        event(ending.change, ending.text, at: date).naming(tenure)
    }

    private func event(_ change: WatchEvent.LockChange, _ detail: String, at date: Date) -> WatchEvent {
        WatchEvent(event: .lock(change), at: date, resource: reading.resource, fencingToken: reading.fencingToken, detail: detail)
    }
}

extension LockReading {
    /// Whether the votes were split in the previous reading too, and a node has kept its key since.
    fileprivate func hasSameValue(as previous: LockReading) -> Bool {
        previous.verdict.name == .split && zip(snapshots, previous.snapshots).contains { $0.token != nil && $0.token == $1.token }
    }
}

extension Tenure.Ending {
    fileprivate var isLoss: Bool { change.isLoss }

    fileprivate var change: WatchEvent.LockChange {
        switch self {
        case .released: .released
        case .expired: .expired
        case .forced, .outvoted: .lost
        case .unknown: .ended
        }
    }

    fileprivate var text: String {
        switch self {
        case .released: "released"
        case .expired: "expired: its holder did not release it"
        case .forced: "lost: released by force"
        case .outvoted: "lost its quorum: its holder renews it on too few nodes"
        case .unknown(.late): "ended near the end of its ttl; only its holder knows whether in time"
        case .unknown(.nodes): "ended; the nodes cannot tell whether it was released"
        case .unknown(.share): "ended with its ttl: the reader has died, or has ended within its atLeast"
        case .unknown(.reservation): "ended with its ttl: the client has died or stalled, perhaps while it still waited"
        }
    }
}

extension WatchEvent {
    fileprivate func naming(_ tenure: Tenure) -> WatchEvent {
        var event = self
        event.holder = Escaping.token(tenure.isShare ? LockValue.shared : tenure.value)
        event.holderName = LockValue(tenure.value).name
        event.fencingToken = tenure.fencingToken
        return event
    }

    fileprivate func naming(_ cooldown: Cooldown) -> WatchEvent {
        var event = self
        event.holder = Escaping.cooldown
        event.holderName = cooldown.holder
        event.cooldown = true
        event.ranAt = cooldown.ranAt
        return event
    }
}
