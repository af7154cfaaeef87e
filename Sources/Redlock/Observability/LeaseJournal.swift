import RedlockCore
import Synchronization

#if Services || Tracing
import Tracing
#endif

/// The events of one traced lock request, which become the events of its span. Untraced requests have no journal.
///
/// A tracer may block, so the coordinator never calls it and appends to the journal instead. The caller's task reads
/// the journal when the request has ended.
final class LeaseJournal: Sendable {
    /// One event of a request. `event` is `attempt` for a request to acquire the lock or to enqueue, `answer` for a
    /// node's vote, or `handover` when a node hands the lock to this waiting request.
    typealias Entry = (event: String, node: NodeID?, vote: Vote?, at: Instant)

    /// The most events that a journal keeps. A long wait has thousands, and the first ones explain enough.
    private static let maximumEntries = 128

    #if Services || Tracing
    /// The `redlock.hold` span, from the grant until the lease ends; nil before and after.
    let holdSpan = Mutex<(any Span)?>(nil)
    #endif

    private let storage = Mutex<[Entry]>([])

    /// Records an event, unless the journal is full.
    func note(_ event: String, _ node: NodeID? = nil, _ vote: Vote? = nil, at now: Instant) {
        storage.withLock { entries in
            guard entries.count < Self.maximumEntries else { return }
            entries.append((event: event, node: node, vote: vote, at: now))
        }
    }

    var entries: [Entry] { storage.withLock { $0 } }
}

extension Lease {
    /// Ends the lease's `redlock.hold` span, and records the reason if the lease was lost. Does nothing if no span is
    /// open.
    func endHoldSpan() {
        #if Services || Tracing
        guard let span = record.journal?.holdSpan.withLock({ $0.take() }) else { return }
        if let loss = record.loss ?? (wasMissingAtRelease ? .goneAtRelease : nil) {
            span.attributes["redlock.loss"] = loss.name
            span.setStatus(SpanStatus(code: .error, message: loss.description))
        }
        span.end()
        #endif
    }
}
