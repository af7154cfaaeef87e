#if Services || Tracing
import RedlockCore
import RedlockNode
import Synchronization
import Tracing

/// Creates a client's tracing spans: `redlock.acquire` for each lock request, and `redlock.hold` while the lock is
/// held.
///
/// The tracer is user code that may block, so it is only ever called from the caller's tasks.
final class LeaseTracer: Sendable {
    private let tracer: any Tracer
    private let nodeURLs: [String]

    /// Creates a tracer from the process's global one. Returns nil if the process has not bootstrapped one.
    init?(nodes endpoints: [NodeEndpoint]) {
        tracer = InstrumentationSystem.tracer
        guard !(tracer is NoOpTracer) else { return nil }
        nodeURLs = endpoints.map(\.description)
    }

    /// Runs `request`, which submits `record` to its coordinator, inside an acquire span. Starts the hold span after a
    /// grant.
    func trace(
        _ record: LeaseRecord, _ request: () async -> Result<Lease, RedlockError>
    ) async -> Result<Lease, RedlockError> {
        let span = tracer.startAnySpan("redlock.acquire", ofKind: .client)
        let result = await request()
        span.attributes["redlock.resource"] = record.resource
        addEvents(of: record, to: span)
        switch result {
        case .success(let lease):
            span.attributes["redlock.outcome"] = "granted"
            guard record.role != .turnstile else { break }
            let holdSpan = tracer.startAnySpan("redlock.hold")
            holdSpan.attributes["redlock.resource"] = record.resource
            if lease.fencingToken > 0 { holdSpan.attributes["redlock.fencing_token"] = Int64(clamping: lease.fencingToken) }
            record.journal?.holdSpan.withLock { $0 = holdSpan }
        case .failure(let error):
            span.attributes["redlock.outcome"] = error.code.description
            // Contention and cancellation are normal outcomes, so they do not mark the span as failed.
            if error.code != .contended && error.code != .cancelled {
                span.setStatus(SpanStatus(code: .error, message: error.message))
            }
        }
        span.end()
        return result
    }

    /// The wall-clock time, in nanoseconds since 1970, that lies `age` before `now`. The result is clamped to zero,
    /// because a clock that was never set starts at 1970.
    static func time(_ age: Nanoseconds, before now: UInt64) -> UInt64 {
        now - min(UInt64(max(age.count, 0)), now)
    }

    /// Adds the events of the record's `LeaseJournal` to `span`, with their times converted to the tracer's wall clock.
    private func addEvents(of record: LeaseRecord, to span: any Span) {
        let now = record.coordinator.environment.now()
        let wallClockNow = DefaultTracerClock.now.nanosecondsSinceEpoch
        var attempts = 0
        for entry in record.journal?.entries ?? [] {
            let wallClockTime = Self.time(now - entry.at, before: wallClockNow)
            let instant = DefaultTracerClock.Timestamp(nanosecondsSinceEpoch: wallClockTime)
            var attributes = SpanAttributes()
            if entry.event == "attempt" {
                attempts += 1
                attributes["redlock.attempt"] = attempts
            }
            if let node = entry.node { attributes["redlock.node"] = nodeURLs[node.index] }
            if let vote = entry.vote { attributes["redlock.vote"] = vote.name }
            span.addEvent(SpanEvent(name: entry.event, at: instant, attributes: attributes))
        }
        span.attributes["redlock.attempts"] = attempts
    }
}

extension Vote {
    /// The value of the span attribute `redlock.vote` for this vote.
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
