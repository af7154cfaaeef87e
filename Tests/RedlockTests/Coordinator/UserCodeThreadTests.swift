import Logging
import NIOPosix
import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

#if Services || Metrics
import CoreMetrics
#endif
#if Services || Tracing
import Tracing
#endif

/// No user code runs on an event loop, where it could stop the extension of leases.
///
/// Every object that a user can hand to a client is replaced by one that records the thread of each call, property access and `deinit`.
/// A new kind of such object belongs in here. `EventLoopFileAccessTests` covers file I/O.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct UserCodeThreadTests {
    /// Grants, refuses, extends, loses and drops leases, and lets a node fail.
    private func exercise(_ redlock: Redlock, _ fleet: TestFleet, _ calls: CallLog) async throws {
        _ = try await redlock.withLock("result", waiting: .seconds(50)) { _ in Witness("result", calls) }
        let held = try await redlock.acquire("held", ttl: .seconds(50), options: .manual)
        #expect(try await redlock.tryAcquire("held") == nil)
        try await held.extend()
        await held.release()
        _ = try await redlock.acquire("dropped")
        await fleet.kill(node: 3)
        await #expect(throws: RedlockError.self) {
            let options = LeaseOptions(extendsItself: true, maximumHold: .milliseconds(100))
            try await redlock.withLock("lost", ttl: .seconds(2), options: options) { [witness = Witness("body", calls)] _ in
                try await withTaskCancellationHandler {
                    try await Task.sleep(for: .seconds(50))
                } onCancel: {
                    witness.record("onCancel")
                }
            }
        }
        await redlock.shutdown(grace: .zero)
    }

    private func expectOffLoop(_ calls: CallLog, including expected: Set<String>) async throws {
        try await eventually("the calls \(expected.sorted())") { calls.all.isSuperset(of: expected) }
        #expect(calls.onEventLoop == [])
    }

    @Test func `bodies, their results and cancellation handlers`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        let calls = CallLog()
        try await exercise(try Redlock(configuration: fleet.configuration), fleet, calls)
        try await expectOffLoop(calls, including: ["result.deinit", "body.onCancel", "body.deinit"])
    }

    @Test func `a log handler and its metadata provider`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        let calls = CallLog()
        func makeClient() throws -> Redlock {
            let logger = Logger(label: "test") { _ in RecordingLogHandler(witness: Witness("logger", calls)) }
            return try Redlock(configuration: fleet.configuration, logger: logger)
        }
        try await exercise(try makeClient(), fleet, calls)
        try await expectOffLoop(calls, including: ["logger.logLevel", "logger.log", "logger.deinit"])
    }

    @Test func `a credentials provider and its errors`() async throws {
        struct Refusal: Error { let witness: Witness }
        let fleet = try await TestFleet(nodes: 3)
        let calls = CallLog()
        func makeClient() throws -> Redlock {
            var configuration = fleet.configuration
            configuration.nodes[2].authentication = .provider { [witness = Witness("provider", calls)] in
                witness.record("call")
                throw Refusal(witness: Witness("error", calls))
            }
            return try Redlock(configuration: configuration)
        }
        try await exercise(try makeClient(), fleet, calls)
        try await expectOffLoop(calls, including: ["provider.call", "error.deinit", "provider.deinit"])
    }

    #if Services || Metrics
    @Test func `a metrics backend`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        let calls = CallLog()
        func makeClient() throws -> Redlock {
            try withMetricsFactory(RecordingMetrics(witness: Witness("metrics", calls))) { try Redlock(configuration: fleet.configuration) }
        }
        try await exercise(try makeClient(), fleet, calls)
        try await expectOffLoop(calls, including: ["metrics.make", "metrics.record", "metrics.increment", "metrics.deinit"])
    }
    #endif

    #if Services || Tracing
    @Test func `a tracer and its spans`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        let calls = CallLog()
        func makeClient() throws -> Redlock {
            try withTracer(RecordingTracer(witness: Witness("tracer", calls))) { try Redlock(configuration: fleet.configuration) }
        }
        try await exercise(try makeClient(), fleet, calls)
        try await expectOffLoop(calls, including: ["tracer.startSpan", "span.end", "span.deinit", "tracer.deinit"])
    }
    #endif

    /// Calls that can block are confined to the files that keep them off the event loop.
    @Test(
        arguments: [
            ("import Foundation", ["RedlockError.swift"]), ("import Dispatch", ["UserThreads.swift"]),
            ("import Glibc", ["BootClock.swift", "System.swift", "System+Files.swift", "System+Network.swift", "SystemThread.swift"]),
            (".wait()", ["UserThreads.swift"]),
            ("logger.logLevel", ["LogQueue.swift"]), ("NIOSSLContext(", ["TLSContext.swift"]),
            ("fromPEMFile", ["TLSContext.swift", "TrustRoots.swift"]), ("System.addresses(", ["HostLookup.swift"]),
        ] as [(String, Set<String>)])
    func `the library uses what can block in known files only`(text: String, allowed: Set<String>) {
        let library = Repository.files.filter { $0.path.wholeMatch(of: /Sources\/Redlock(Core|Node)?\/.*\.swift/) != nil }
        #expect(!library.isEmpty)
        #expect(Set(library.filter { $0.text.contains(text) }.map(\.name)).subtracting(allowed) == [])
    }
}

/// The names of calls into user code, and which of them were made on an event loop.
private final class CallLog: Sendable {
    private let calls = Mutex<[String: Bool]>([:])

    var all: Set<String> { calls.withLock { Set($0.keys) } }
    var onEventLoop: Set<String> { calls.withLock { Set($0.filter(\.value).keys) } }

    func record(_ name: String) {
        let isOnEventLoop = MultiThreadedEventLoopGroup.currentEventLoop != nil
        calls.withLock { $0[name] = isOnEventLoop || $0[name] == true }
    }
}

/// A user's object, which records its calls and its `deinit`.
private final class Witness: Sendable {
    let calls: CallLog
    private let name: String

    init(_ name: String, _ calls: CallLog) {
        self.name = name
        self.calls = calls
    }

    deinit { record("deinit") }

    func record(_ call: String) { calls.record("\(name).\(call)") }

    func record<Value>(_ call: String, returning value: Value) -> Value {
        record(call)
        return value
    }
}

private struct RecordingLogHandler: LogHandler {
    let witness: Witness

    var logLevel: Logger.Level {
        get { witness.record("logLevel", returning: .trace) }
        set { witness.record("logLevel") }
    }

    var metadata: Logger.Metadata {
        get { witness.record("metadata", returning: [:]) }
        set { witness.record("metadata") }
    }

    var metadataProvider: Logger.MetadataProvider? {
        get { witness.record("metadataProvider", returning: nil) }
        set { witness.record("metadataProvider") }
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { witness.record("subscript", returning: nil) }
        set { witness.record("subscript") }
    }

    func log(event: LogEvent) { witness.record("log") }
}

#if Services || Metrics
private final class RecordingMetrics: MetricsFactory, CounterHandler, MeterHandler, RecorderHandler, TimerHandler {
    private let witness: Witness

    init(witness: Witness) { self.witness = witness }

    func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler { witness.record("make", returning: self) }
    func makeMeter(label: String, dimensions: [(String, String)]) -> any MeterHandler { witness.record("make", returning: self) }
    func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler { witness.record("make", returning: self) }
    func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool) -> any RecorderHandler {
        witness.record("make", returning: self)
    }

    func destroyCounter(_ handler: any CounterHandler) { witness.record("destroy") }
    func destroyMeter(_ handler: any MeterHandler) { witness.record("destroy") }
    func destroyTimer(_ handler: any TimerHandler) { witness.record("destroy") }
    func destroyRecorder(_ handler: any RecorderHandler) { witness.record("destroy") }

    func increment(by amount: Int64) { witness.record("increment") }
    func increment(by amount: Double) { witness.record("increment") }
    func decrement(by amount: Double) { witness.record("decrement") }
    func reset() { witness.record("reset") }
    func set(_ value: Int64) { witness.record("set") }
    func set(_ value: Double) { witness.record("set") }
    func record(_ value: Int64) { witness.record("record") }
    func record(_ value: Double) { witness.record("record") }
    func recordNanoseconds(_ duration: Int64) { witness.record("record") }
}
#endif

#if Services || Tracing
private struct RecordingTracer: Tracer {
    let witness: Witness

    func startSpan<Instant: TracerInstant>(
        _ operationName: String, context: @autoclosure () -> ServiceContext, ofKind kind: SpanKind, at instant: @autoclosure () -> Instant,
        function: String, file fileID: String, line: UInt
    ) -> RecordingSpan {
        witness.record("startSpan", returning: RecordingSpan(witness: Witness("span", witness.calls)))
    }

    func forceFlush() { witness.record("forceFlush") }

    func inject<Carrier, Inject: Injector>(_ context: ServiceContext, into carrier: inout Carrier, using injector: Inject)
    where Carrier == Inject.Carrier { witness.record("inject") }

    func extract<Carrier, Extract: Extractor>(_ carrier: Carrier, into context: inout ServiceContext, using extractor: Extract)
    where Carrier == Extract.Carrier { witness.record("extract") }
}

private struct RecordingSpan: Tracing.Span {
    let witness: Witness

    var context: ServiceContext { witness.record("context", returning: .topLevel) }
    var isRecording: Bool { witness.record("isRecording", returning: true) }

    var operationName: String {
        get { witness.record("operationName", returning: "") }
        nonmutating set { witness.record("operationName") }
    }

    var attributes: SpanAttributes {
        get { witness.record("attributes", returning: [:]) }
        nonmutating set { witness.record("attributes") }
    }

    func setStatus(_ status: SpanStatus) { witness.record("setStatus") }
    func addLink(_ link: SpanLink) { witness.record("addLink") }
    func addEvent(_ event: SpanEvent) { witness.record("addEvent") }
    func end<Instant: TracerInstant>(at instant: @autoclosure () -> Instant) { witness.record("end") }

    func recordError<Instant: TracerInstant>(_ error: any Error, attributes: SpanAttributes, at instant: @autoclosure () -> Instant) {
        witness.record("recordError")
    }
}
#endif
