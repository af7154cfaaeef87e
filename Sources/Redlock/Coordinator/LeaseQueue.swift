import DequeModule
import RedlockCore

/// A FIFO queue of leases with removal from the middle in amortized constant time.
///
/// Membership is a flag in each lease's runtime. Removing a lease only clears its flag, and its slot is skipped later.
struct LeaseQueue {
    private let flag: WritableKeyPath<LeaseRuntime, Bool>
    private var records = Deque<LeaseRecord>()
    /// How many leases are in the queue. `records` may also contain leases that were removed.
    private(set) var count = 0

    init(_ flag: WritableKeyPath<LeaseRuntime, Bool>) { self.flag = flag }

    var isEmpty: Bool { count == 0 }

    mutating func append(_ record: LeaseRecord) {
        record.runtime[keyPath: flag] = true
        records.append(record)
        count += 1
    }

    /// Removes and returns the oldest lease, provided that it meets `condition`.
    mutating func popFirst(if condition: (LeaseRecord) -> Bool = { _ in true }) -> LeaseRecord? {
        while let record = records.first {
            let isWaiting = record.runtime[keyPath: flag]
            if isWaiting, !condition(record) { return nil }
            records.removeFirst()
            guard isWaiting else { continue }
            record.runtime[keyPath: flag] = false
            count -= 1
            return record
        }
        return nil
    }

    /// Removes a lease if it is in the queue. The storage is compacted only when most of its slots are stale.
    mutating func remove(_ record: LeaseRecord) {
        guard record.runtime[keyPath: flag] else { return }
        record.runtime[keyPath: flag] = false
        count -= 1
        if count == 0 || records.count > 2 * count + 64 { records.removeAll { [flag] in !$0.runtime[keyPath: flag] } }
    }
}
