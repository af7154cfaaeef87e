import DequeModule
import RedlockCore

/// Leases that wait, the first one first. Each has a mark while it is in the queue.
struct LeaseQueue {
    private let mark: WritableKeyPath<LeaseRuntime, Bool>
    private var records = Deque<LeaseRecord>()
    /// The number of waiting leases. Some of `records` may have left.
    private(set) var count = 0

    init(_ mark: WritableKeyPath<LeaseRuntime, Bool>) { self.mark = mark }

    var isEmpty: Bool { count == 0 }

    mutating func append(_ record: LeaseRecord) {
        record.runtime[keyPath: mark] = true
        records.append(record)
        count += 1
    }

    mutating func popFirst(if condition: (LeaseRecord) -> Bool = { _ in true }) -> LeaseRecord? {
        while let record = records.first {
            let isWaiting = record.runtime[keyPath: mark]
            if isWaiting, !condition(record) { return nil }
            records.removeFirst()
            guard isWaiting else { continue }
            record.runtime[keyPath: mark] = false
            count -= 1
            return record
        }
        return nil
    }

    /// Removes a lease. Its place is cleared later, so that many can leave fast.
    mutating func remove(_ record: LeaseRecord) {
        guard record.runtime[keyPath: mark] else { return }
        record.runtime[keyPath: mark] = false
        count -= 1
        if count == 0 || records.count > 2 * count + 64 { records.removeAll { [mark] in !$0.runtime[keyPath: mark] } }
    }
}
