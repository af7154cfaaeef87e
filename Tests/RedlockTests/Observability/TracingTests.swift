#if Services || Tracing
import InMemoryTracing
import RedlockCore
import RedlockTesting
import TestSupport
import Testing
import Tracing

@testable import Redlock

@Suite("Traces", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct TracingTests {
    private func withClient(_ body: @escaping @Sendable (TestFleet, Redlock, InMemoryTracer) async throws -> Void) async throws {
        try await inEachOrder { fleet in
            let tracer = InMemoryTracer()
            let redlock = try withTracer(tracer) { try Redlock(configuration: fleet.configuration) }
            try await body(fleet, redlock, tracer)
            await redlock.shutdown()
        }
    }

    @Test("A clock that was never set has no time before 1970")
    func unsetClock() {
        #expect(
            LeaseTracer.time(.seconds(2), before: 1_000_000_000) == 0
                && LeaseTracer.time(.seconds(1), before: 3_000_000_000) == 2_000_000_000)
    }

    @Test("A lock has a span for the wait and one for the time held, and the body's spans are inside")
    func spans() async throws {
        try await withClient { fleet, redlock, tracer in
            @Sendable func work(_ lease: Lease) { tracer.startSpan("work").end() }
            try await redlock.withLock("stock", ttl: .seconds(10)) { lease in work(lease) }
            try await redlock.withUninterruptedLock("stock", ttl: .seconds(10)) { lease in work(lease) }

            let spans = tracer.popFinishedSpans()
            #expect(spans.map(\.operationName) == ["redlock.acquire", "work", "redlock.hold", "redlock.acquire", "work", "redlock.hold"])
            #expect(spans[1].parentSpanID == spans[2].spanID)
            #expect(spans[4].parentSpanID == spans[5].spanID)
            #expect(spans[0].attributes.get("redlock.resource") == .string("stock"))
            #expect(spans[0].attributes.get("redlock.outcome") == .string("granted"))
            #expect(spans[0].events.first?.name == "attempt")
            let answers = spans[0].events.filter { $0.name == "answer" }
            #expect(answers.count >= 2)
            #expect(answers.allSatisfy { $0.attributes.get("redlock.vote") == .string("granted") })
            #expect(spans[2].status == nil)
        }
    }

    @Test("A lock that is taken is no error, and one that is lost is")
    func outcomes() async throws {
        try await withClient { fleet, redlock, tracer in
            let lease = try await redlock.acquire("job", ttl: .seconds(60), options: .manual)
            #expect(try await redlock.tryAcquire("job", ttl: .seconds(60), options: .manual) == nil)
            let refused = try #require(tracer.popFinishedSpans().last)
            #expect(refused.attributes.get("redlock.outcome") == .string("contended"))
            #expect(refused.status == nil)

            await fleet.take("job")
            await #expect(throws: RedlockError.self) { try await lease.extend() }
            await lease.release()
            let lost = try #require(tracer.popFinishedSpans().last)
            #expect(lost.operationName == "redlock.hold")
            #expect(lost.attributes.get("redlock.loss") == .string("refused"))
            #expect(lost.status?.code == .error)
        }
    }
}
#endif
