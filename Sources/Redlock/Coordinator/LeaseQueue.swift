import DequeModule
import RedlockCore

/// A FIFO queue of leases with removal from the middle in amortized constant time.
///
/// Membership is a flag in each lease's `loopState`. Removing a lease only clears its flag, and its slot is skipped later.
struct LeaseQueue {
    /// The kinds of queues. A lease can be in one queue of each kind at a time.
    enum Kind { case postponed, waitQueue }

    private let kind: Kind
    private var records = Deque<LeaseRecord>()
    /// How many leases are in the queue. `records` may also contain leases that were removed.
    private(set) var count = 0

    init(_ kind: Kind) { self.kind = kind }

    var isEmpty: Bool { count == 0 }

    /// The leases in the queue, oldest first.
    var all: [LeaseRecord] { records.filter { $0[isIn: kind] } }

    mutating func append(_ record: LeaseRecord) {
        record[isIn: kind] = true
        records.append(record)
        count += 1
    }

    /// Removes and returns the oldest lease, provided that it meets `condition`.
    mutating func popFirst(if condition: (LeaseRecord) -> Bool = { _ in true }) -> LeaseRecord? {
        while let record = records.first {
            let isWaiting = record[isIn: kind]
            if isWaiting, !condition(record) { return nil }
            records.removeFirst()
            guard isWaiting else { continue }
            record[isIn: kind] = false
            count -= 1
            return record
        }
        return nil
    }

    /// Removes a lease if it is in the queue. The storage is compacted only when most of its slots are stale.
    mutating func remove(_ record: LeaseRecord) {
        guard record[isIn: kind] else { return }
        record[isIn: kind] = false
        count -= 1
        if count == 0 || records.count > 2 * count + 64 { records.removeAll { [kind] in !$0[isIn: kind] } }
    }

    /// Removes a lease that may join again, together with its slot. Its flag would bring that slot back to life.
    mutating func removeWithSlot(_ record: LeaseRecord) {
        if let index = records.firstIndex(where: { $0 === record }) { records.remove(at: index) }
        remove(record)
    }
}

extension LeaseRecord {
    /// The flag for the lease's membership in a queue of this kind. Reading it by key path would copy the whole state.
    fileprivate subscript(isIn kind: LeaseQueue.Kind) -> Bool {
        get {
            switch kind {
            case .postponed: loopState.isPostponed
            case .waitQueue: loopState.isInWaitQueue
            }
        }
        set {
            switch kind {
            case .postponed: loopState.isPostponed = newValue
            case .waitQueue: loopState.isInWaitQueue = newValue
            }
        }
    }
}
