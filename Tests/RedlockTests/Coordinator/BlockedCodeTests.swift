import Dispatch
import Logging
import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

#if Services || Metrics
import CoreMetrics
#endif

/// User code that blocks when the library calls it must not affect other leases: they are still extended, and their
/// holders are still notified.
///
/// `BlockedLoopTests` blocks the event loops, which the nodes here need.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct BlockedCodeTests {
    /// Blocks whoever enters until it is opened, or for a limited time: a library that is blocked by it must fail and not hang.
    private final class Gate: Sendable {
        private let semaphore = DispatchSemaphore(value: 0)
        private let isOpen = Atomic(false)
        private let (entries, entry) = AsyncStream.makeStream(of: Void.self)

        func block(for seconds: Double = 10) {
            entry.yield()
            _ = semaphore.wait(timeout: .now() + seconds)
        }

        func blocked() async { for await _ in entries { return } }

        func open() {
            isOpen.store(true, ordering: .relaxed)
            for _ in 0..<1_000 { semaphore.signal() }
        }

        /// Waits for the gate without blocking, and ignores cancellation. A task that ended while its handler runs
        /// would block a thread of the cooperative pool.
        func opened() async {
            await Task { while !isOpen.load(ordering: .relaxed) { try? await Task.sleep(for: .milliseconds(10)) } }.value
        }
    }

    private static let briefly = LeaseOptions(extendsItself: true, maximumHold: .milliseconds(200))

    /// Expects that other leases are extended and their holders notified as usual, while `count` calls block.
    private func expectNobodyElseToSuffer(_ redlock: Redlock, _ gate: Gate, count: Int = 1) async throws {
        // With this ttl, an extension may be more than a second late.
        let kept = try await redlock.acquire("kept", ttl: .seconds(3), waiting: .seconds(30), options: .extending)
        for _ in 0..<count { await gate.blocked() }
        let end = kept.validUntil
        let told = try await redlock.acquire("told", ttl: .milliseconds(1_500), options: Self.briefly)
        #expect(await told.waitForLoss() == .maximumHold)
        try await eventually("extended twice") { kept.validUntil > end + .milliseconds(1_500) }
        #expect(kept.isValid)
        await kept.release()
    }

    @Test func `cancellation handlers`() async throws {
        try await withClient { _, redlock in
            let gate = Gate()
            // More than the machine has cores, so that no pool of that size is enough.
            let blockers = (0..<16).map { number in
                Task {
                    try await redlock.withLock("blocker\(number)", ttl: .milliseconds(1_500), options: Self.briefly) { _ in
                        await withTaskCancellationHandler {
                            await gate.opened()
                        } onCancel: {
                            gate.block()
                        }
                    }
                }
            }
            try await expectNobodyElseToSuffer(redlock, gate, count: blockers.count)
            gate.open()
            for blocker in blockers { await #expect(throws: RedlockError.self) { try await blocker.value } }
        }
    }

    private struct Handler: LogHandler {
        var metadata: Logger.Metadata = [:]
        var logLevel = Logger.Level.debug
        let write: @Sendable () -> Void
        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }

        func log(event: LogEvent) { write() }
    }

    /// Shuts a client down just after a warning, for which its handler needs a moment, or blocks.
    private func expectShutdownToWaitForLog(in fleet: TestFleet, isBlocked: Bool, isCancelled: Bool) async throws {
        let gate = Gate()
        defer { gate.open() }
        let isWritten = Shared(false)
        let handler = Handler(logLevel: .warning) {
            gate.block(for: isBlocked ? 30 : 0.1)
            isWritten.withLock { $0 = true }
        }
        let redlock = try Redlock(configuration: fleet.configuration, logger: Logger(label: "test") { _ in handler })
        await #expect(throws: RedlockError.self) { try await redlock.withLock("r") { await fleet.wipe(node: 1) } }
        let start = ContinuousClock.now
        let shutdown = Task { await redlock.shutdown() }
        if isCancelled { shutdown.cancel() }
        await shutdown.value
        // On a busy machine, even a moment can exceed the limit.
        let hasWaitedInFull = start.duration(to: .now) >= .milliseconds(240)
        #expect(isWritten.withLock { $0 } ? !isBlocked : hasWaitedInFull)
    }

    @Test(arguments: [false, true], [false, true])
    func `shutdown waits for a slow log handler, and gives up on a blocked one`(isBlocked: Bool, isCancelled: Bool) async throws {
        try await expectShutdownToWaitForLog(in: TestFleet(nodes: 1), isBlocked: isBlocked, isCancelled: isCancelled)
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            // Idle time would be skipped up to this sleeper's deadline.
            async let _ = fleet.clock.sleep(for: .seconds(60))
            try await expectShutdownToWaitForLog(in: fleet, isBlocked: isBlocked, isCancelled: isCancelled)
            #expect(fleet.elapsed < .milliseconds(10))
        }
    }

    @Test func `a log handler`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        let gate = Gate()
        let redlock = try Redlock(configuration: fleet.configuration, logger: Logger(label: "test") { _ in Handler { gate.block() } })
        try await expectNobodyElseToSuffer(redlock, gate)
        gate.open()
        await redlock.shutdown()
    }

    /// The credentials provider is called before each connection.
    @Test func `a credentials provider, which costs one call`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        let gate = Gate()
        let calls = Shared(0)
        let provider: @Sendable () async throws -> RedlockConfiguration.Credentials = {
            calls.withLock { $0 += 1 }
            gate.block()
            return .init(username: "locks", password: "first")
        }
        let change = { (configuration: inout RedlockConfiguration) in
            configuration.nodes[2].authentication = .provider(provider)
            configuration.connection.timeout = .milliseconds(500)
        }
        try await withClient(of: fleet, change) { redlock in
            try await expectNobodyElseToSuffer(redlock, gate)
            #expect(calls.withLock { $0 } == 1)
            // The third node's report says why it is missing.
            for node in 1...2 { await fleet.kill(node: node) }
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.acquire("r", ttl: .seconds(1), waiting: .zero, options: .manual)
            }
            #expect(error?.nodes.last?.reason?.hasPrefix("cannot be logged in to: the credentials provider ") == true)
            gate.open()
        }
    }

    #if Services || Metrics
    /// A metrics backend whose timers block.
    private struct Backend: MetricsFactory {
        private final class Timer: TimerHandler {
            let gate: Gate
            init(_ gate: Gate) { self.gate = gate }
            func recordNanoseconds(_ duration: Int64) { gate.block() }
        }

        let gate: Gate

        func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler { Timer(gate) }
        func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler { NOOPMetricsHandler.instance }
        func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool) -> any RecorderHandler {
            NOOPMetricsHandler.instance
        }
        func destroyTimer(_ handler: any TimerHandler) {}
        func destroyCounter(_ handler: any CounterHandler) {}
        func destroyRecorder(_ handler: any RecorderHandler) {}
    }

    @Test func `a metrics backend`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        let gate = Gate()
        let redlock = try withMetricsFactory(Backend(gate: gate)) { try Redlock(configuration: fleet.configuration) }
        try await expectNobodyElseToSuffer(redlock, gate)
        await redlock.shutdown()
        gate.open()
    }
    #endif
}
