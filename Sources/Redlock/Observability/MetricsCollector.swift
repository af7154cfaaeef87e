import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// Buffers the metrics of one coordinator. A coordinator has a collector only if the process has a metrics backend.
///
/// The backend is user code and may block, so the event loop never calls it. Recording an event only appends to an
/// array that usually has capacity already. Once a second, the buffered `MetricsReport` goes to the backend on a
/// separate queue.
///
/// Only the coordinator's event loop touches the buffer, hence `@unchecked Sendable`.
final class MetricsCollector: @unchecked Sendable {
    /// The buffer is flushed early each time this many more events have accumulated.
    private static let flushThreshold = 8_192
    /// The most events that are buffered while the backend blocks. Further events are dropped.
    private static let capacity = 65_536

    private let eventLoop: any EventLoop
    private let record: UserObject<@Sendable (MetricsReport) -> Void>
    private let queue = SerialUserQueue()
    /// Whether the backend is still processing the previous report.
    private let isBackendBusy = Atomic(false)
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private var buffer: MetricsReport

    /// Creates a collector that passes each report to `record`, outside the event loop.
    ///
    /// - Parameter isFirst: Whether the coordinator is its client's first one, which counts the client.
    init(nodes: Int, isFirst: Bool, on eventLoop: any EventLoop, record: @escaping @Sendable (MetricsReport) -> Void) {
        self.eventLoop = eventLoop
        self.record = UserObject(record)
        let levels = MetricsReport.Levels(nodes: Array(repeating: MetricsReport.Node(), count: nodes))
        buffer = MetricsReport(levels: levels, before: levels)
        buffer.levels.clients = isFirst ? 1 : 0
    }

    // MARK: Recording

    /// Buffers an event, or drops it if the buffer is full.
    func note(_ event: MetricsReport.Event) {
        eventLoop.assertInEventLoop()
        guard buffer.events.count < Self.capacity else { return }
        buffer.events.append(event)
        if buffer.events.count % Self.flushThreshold == 0 { flush() }
    }

    /// Records that the coordinator has accepted a request for a lock.
    func asked(_ record: LeaseRecord) {
        eventLoop.assertInEventLoop()
        if record.role == .lock { buffer.levels.waiting += 1 }
    }

    /// Records that calls for permits have begun or, if `change` is negative, ended.
    func countWaiting(_ change: Int) {
        eventLoop.assertInEventLoop()
        buffer.levels.waiting += change
    }

    /// Records that a request for a lock has ended. The lock was granted if `failure` is nil.
    func acquired(_ record: LeaseRecord, failure: RedlockError.Code? = nil, at now: Instant) {
        eventLoop.assertInEventLoop()
        if record.role == .lock { buffer.levels.waiting -= 1 }
        if failure == nil { buffer.levels.held += 1 }
        // A call with several requests reports its outcome itself, once.
        if record.call != nil { return }
        let wasTaken = failure == .contended || record.loopState.hasFoundLockTaken
        let attempts = record.loopState.machine.attempts
        note(.acquired(failure: failure, after: now - record.startedAt, attempts: attempts, wasTaken: wasTaken))
    }

    /// Records that a lease has ended, by its release or by a loss.
    func ended(since heldSince: Instant, at now: Instant) {
        eventLoop.assertInEventLoop()
        buffer.levels.held -= 1
        note(.ended(after: now - heldSince))
    }

    // MARK: Reporting

    /// Sends the buffered events to the backend, together with the current gauges of the nodes.
    func report(_ nodes: [MetricsReport.Node]) {
        eventLoop.assertInEventLoop()
        buffer.levels.nodes = nodes
        flush()
    }

    /// Sends the last report of a closed coordinator, which takes the coordinator's share out of all gauges.
    func close() {
        eventLoop.assertInEventLoop()
        buffer.levels = MetricsReport.Levels(nodes: buffer.levels.nodes.map { _ in MetricsReport.Node() })
        flush(isLast: true)
    }

    /// Passes the buffer to the backend, on a separate queue. If the backend is still busy with the previous report,
    /// the events stay for the next one, unless this report is the last.
    private func flush(isLast: Bool = false) {
        let wasBusy = isBackendBusy.exchange(true, ordering: .acquiring)
        guard !wasBusy || isLast else { return }
        let report = buffer
        buffer = MetricsReport(levels: report.levels, before: report.levels)
        buffer.events.reserveCapacity(report.events.count)
        queue.run {
            self.record.value(report)
            self.isBackendBusy.store(false, ordering: .releasing)
        }
    }
}
