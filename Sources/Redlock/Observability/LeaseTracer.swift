#if Services || Tracing
import RedlockCore
import RedlockNode
import Synchronization
import Tracing

/// Makes the spans of a client: one for each call that wants a lock, and one for the time in which the lock is held.
///
/// Everything here runs in tasks of the caller.
struct LeaseTracer: Sendable {
    private let tracer: any Tracer
    private let nodes: [String]

    init?(nodes endpoints: [NodeEndpoint]) {
        tracer = InstrumentationSystem.tracer
        guard !(tracer is NoOpTracer) else { return nil }
        nodes = endpoints.map(\.description)
    }

    /// Runs `ask`, which asks the lane for the lock.
    func trace(
        _ record: LeaseRecord, _ ask: () async -> Result<Lease, RedlockError>
    ) async -> Result<Lease, RedlockError> {
        let span = tracer.startAnySpan("redlock.acquire", ofKind: .client)
        let result = await ask()
        span.attributes["redlock.resource"] = record.resource
        addEvents(of: record, to: span)
        switch result {
        case .success(let lease):
            span.attributes["redlock.outcome"] = "granted"
            let held = tracer.startAnySpan("redlock.hold")
            held.attributes["redlock.resource"] = record.resource
            if lease.fencingToken > 0 { held.attributes["redlock.fencing_token"] = Int64(clamping: lease.fencingToken) }
            record.journal?.span.withLock { $0 = held }
        case .failure(let error):
            span.attributes["redlock.outcome"] = error.code.description
            // A lock that is taken is nothing wrong.
            if error.code != .contended && error.code != .cancelled { span.setStatus(SpanStatus(code: .error, message: error.message)) }
        }
        span.end()
        return result
    }

    /// A wall clock that was never set begins in 1970, and has no time before.
    static func time(_ span: Nanoseconds, before now: UInt64) -> UInt64 { now - min(UInt64(max(span.count, 0)), now) }

    private func addEvents(of record: LeaseRecord, to span: any Span) {
        let now = (ours: record.coordinator.environment.now(), theirs: DefaultTracerClock.now.nanosecondsSinceEpoch)
        var attempts = 0
        for entry in record.journal?.all ?? [] {
            let instant = DefaultTracerClock.Timestamp(nanosecondsSinceEpoch: Self.time(now.ours - entry.at, before: now.theirs))
            var attributes = SpanAttributes()
            if entry.event == "attempt" {
                attempts += 1
                attributes["redlock.attempt"] = attempts
            }
            if let node = entry.node { attributes["redlock.node"] = nodes[node.index] }
            if let vote = entry.vote { attributes["redlock.vote"] = vote.name }
            span.addEvent(SpanEvent(name: entry.event, at: instant, attributes: attributes))
        }
        span.attributes["redlock.attempts"] = attempts
    }
}

extension Vote {
    fileprivate var name: String {
        switch self {
        case .granted, .restored: "granted"
        case .refused: "refused"
        case .failed, .ignored, .found: "failed"
        case .unknown: "unknown"
        }
    }
}

#endif
