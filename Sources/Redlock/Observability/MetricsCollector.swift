import RedlockCore
import RedlockNode
import Synchronization

/// Notes what happens in a lane, for metrics. A lane has one only if somebody listens.
///
/// Belongs to its lane. A note is a write to memory that is mostly there already. The metrics backend is code of the user and may block.
/// So it gets the notes on a queue, once a second.
final class MetricsCollector: @unchecked Sendable {
    /// When the notes are handed over before the second ends, and when further ones are dropped because the backend blocks.
    private static let (many, tooMany) = (8_192, 65_536)

    private let record: UserObject<@Sendable (MetricsReport) -> Void>
    private let queue = SerialUserQueue()
    /// The backend still works on the last report.
    private let isBusy = Atomic(false)
    @exclusivity(unchecked) private var report: MetricsReport

    init(nodes: Int, record: @escaping @Sendable (MetricsReport) -> Void) {
        self.record = UserObject(record)
        let levels = MetricsReport.Levels(nodes: Array(repeating: MetricsReport.Node(), count: nodes))
        report = MetricsReport(levels: levels, before: levels)
    }

    func note(_ event: MetricsReport.Event) {
        guard report.events.count < Self.tooMany else { return }
        report.events.append(event)
        if report.events.count % Self.many == 0 { handOver() }
    }

    /// Reports the present state of the nodes, with everything that was noted.
    func report(_ nodes: [MetricsReport.Node]) {
        report.levels.nodes = nodes
        handOver()
    }

    /// The lane is closed, so it counts for nothing any more.
    func close() {
        report.levels = MetricsReport.Levels(nodes: report.levels.nodes.map { _ in MetricsReport.Node() })
        handOver(isLast: true)
    }

    /// If the backend is busy, the notes stay until the next time.
    private func handOver(isLast: Bool = false) {
        guard !isBusy.exchange(true, ordering: .acquiring) || isLast else { return }
        let full = report
        report = MetricsReport(levels: full.levels, before: full.levels)
        report.events.reserveCapacity(full.events.count)
        queue.run {
            self.record.value(full)
            self.isBusy.store(false, ordering: .releasing)
        }
    }

    /// A call wants a lock.
    func asked() { report.levels.waiting += 1 }

    /// The call has ended: with the lock if there is no `failure`.
    func acquired(_ record: LeaseRecord, failure: RedlockError.Code? = nil, at now: Instant) {
        report.levels.waiting -= 1
        if failure == nil { report.levels.held += 1 }
        if record.isPartOfCall { return }
        let wasTaken = failure == .contended || record.runtime.isInWaitQueue || record.runtime.waitsSince != nil
        note(
            .acquired(
                failure: failure, after: now - record.startedAt, attempts: record.runtime.machine.attempts, wasTaken: wasTaken))
    }

    /// The lease that was held since then is over.
    func ended(since: Instant, at now: Instant) {
        report.levels.held -= 1
        note(.ended(after: now - since))
    }
}
