import RedlockCore
import Synchronization

#if Services || Tracing
import Tracing
#endif

/// What happened while a call waited for a lock, for its trace. Only calls that are traced have one.
///
/// The lane writes it and never calls a tracer, which may block. The caller reads it when the call has ended.
final class LeaseJournal: Sendable {
    /// An `attempt` to get the lock or a place in line, a node's `answer`, or the `handover` of the lock to this call, which stood in line.
    typealias Entry = (event: String, node: NodeID?, vote: Vote?, at: Instant)

    /// A call that waits for long has thousands of entries. The first ones tell enough.
    private static let limit = 128

    #if Services || Tracing
    /// The span of the time in which the lock is held.
    let span = Mutex<(any Span)?>(nil)
    #endif

    private let entries = Mutex<[Entry]>([])

    func note(_ event: String, _ node: NodeID? = nil, _ vote: Vote? = nil, at now: Instant) {
        entries.withLock { if $0.count < Self.limit { $0.append((event, node, vote, now)) } }
    }

    var all: [Entry] { entries.withLock { $0 } }
}

extension Lease {
    /// Ends the span of the time held, and says why the lease was lost, if it was.
    func endSpan() {
        #if Services || Tracing
        guard let span = record.journal?.span.withLock({ $0.take() }) else { return }
        if let loss = record.loss {
            span.attributes["redlock.loss"] = loss.name
            span.setStatus(SpanStatus(code: .error, message: loss.description))
        }
        span.end()
        #endif
    }
}
