#if Services || ServiceLifecycle
import Logging
import RedlockTesting
import ServiceLifecycle
import TestSupport
import Testing

// example: TestingYourService
struct Poller: Service {
    var clock: any Clock<Duration> = ContinuousClock()
    var logger = Logger(label: "poller")
    let poll: @Sendable () async throws -> Void

    func run() async throws {
        while !Task.isShuttingDownGracefully {
            do { try await poll() } catch { logger.warning("the poll has failed: \(error)") }
            try? await cancelWhenGracefulShutdown { try await clock.sleep(for: .seconds(60)) }
            try Task.checkCancellation()
        }
    }
}
// end

/// The poller of TestingYourService.md under faults. It takes no lock, so Redis can fail only as its dependency. In virtual time.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct PollerExampleTests {
    @Test(arguments: Backend.Failure.allCases) func `a failed poll is logged, and the next is on time`(failure: Backend.Failure)
        async throws
    {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let backend = Backend(fleet, failure: failure)
            await backend.goDown(for: .seconds(90))
            let log = RecordedLog()
            let poller = Poller(clock: fleet.clock, logger: log.logger) { try await backend.call() }
            let process = try ExampleProcess(fleet) { _ in try await poller.run() }
            await fleet.advance(by: .seconds(150))
            #expect(log.count("warning the poll has failed") == 2)
            #expect(await backend.successes == 1)
            try await process.cancel()
        }
    }

    /// The shutdown comes during a poll, or during the sleep after it.
    @Test(arguments: [Duration.milliseconds(500), .seconds(5)])
    func `a shutdown lets the poll finish, and does not wait for the next`(at time: Duration) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let backend = Backend(fleet, latency: .seconds(1))
            let poller = Poller(clock: fleet.clock) { try await backend.call() }
            let process = try ExampleProcess(fleet) { _ in try await poller.run() }
            await fleet.advance(by: time)
            try await process.shutDown(within: .seconds(1))
            #expect(await backend.successes == 1)
        }
    }
}
#endif
