import RedlockCore
import RedlockNode
import Synchronization

/// Answers questions about all locks of a set without visiting each lock, because a body may ask once for each of its names.
final class SetSummary: Sendable {
    /// What the locks report when they end. The locks retain this object, so it must not retain them.
    final class Ending: LossObservable {
        let lossObservers = Mutex(LossObservers())
        let coordinator: QuorumCoordinator
        /// The lowest position of a lock that is past the phase `held`; the number of locks if there is none.
        fileprivate let firstPosition: Atomic<Int>
        fileprivate let isAnyInvalid = Atomic(false)
        private let unreleased: Atomic<Int>

        fileprivate init(_ records: [LeaseRecord]) {
            coordinator = records[0].coordinator
            firstPosition = Atomic(records.count)
            unreleased = Atomic(records.count)
            for (position, record) in records.enumerated() {
                record.observeEnd { phase in
                    self.firstPosition.min(position, ordering: .releasing)
                    if phase != .mustStop { self.isAnyInvalid.store(true, ordering: .releasing) }
                }
                // The set ends with its first loss, or with its last release.
                record.whenOver { loss in
                    guard loss != nil || self.unreleased.subtract(1, ordering: .acquiringAndReleasing).newValue == 0 else { return }
                    self.notifyObservers(of: loss)
                }
            }
        }
    }

    let ending: Ending
    private let records: [LeaseRecord]
    private let earliestValidUntil: Mutex<EarliestDeadline>
    private let earliestStopAt: Mutex<EarliestDeadline>

    /// - Parameter records: one or more locks that have been granted, and belong to no other set.
    init(_ records: [LeaseRecord]) {
        self.records = records
        ending = Ending(records)
        earliestValidUntil = Mutex(EarliestDeadline(among: records.count))
        earliestStopAt = Mutex(EarliestDeadline(among: records.count))
    }

    /// The position before which no lock was lost or released, and no holder was told to stop.
    var firstEndedPosition: Int { ending.firstPosition.load(ordering: .acquiring) }

    var validUntil: Instant { earliestValidUntil.withLock { $0.find { records[$0].validUntil } } }
    var stopAt: Instant { earliestStopAt.withLock { $0.find { records[$0].stopAt } } }

    /// Whether every lock is valid.
    var isValid: Bool {
        // A search can take a while after a renewal, so the clock and the flag are read after each deadline.
        func isValid(until deadline: Instant) -> Bool {
            ending.coordinator.environment.now() < deadline && !ending.isAnyInvalid.load(ordering: .acquiring)
        }
        return isValid(until: earliestValidUntil.withLock { $0.lowerBound }) || isValid(until: validUntil)
    }
}
