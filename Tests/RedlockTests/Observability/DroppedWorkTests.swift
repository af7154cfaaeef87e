import Logging
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Work that is dropped leaves a line in the log: a call that its own lock refuses, and a leader that leaves. In virtual time.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct DroppedWorkTests {
    private static let refusal = "warning a call has returned nil, because its own task holds the lock"
    private static let departure = "error a leader has left the election"

    private func withLoggingClient(_ body: @escaping @Sendable (TestFleet, Redlock, RecordedLog) async throws -> Void) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let log = RecordedLog(from: .debug)
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            try await body(fleet, redlock, log)
            await redlock.shutdown()
        }
    }

    // MARK: A call inside its own lock

    /// The calls that return nil. Each asks for the lock "report".
    enum Call: CaseIterable {
        case body, lease, bodyOfSet, leaseOfSet

        var isForSet: Bool { self == .bodyOfSet || self == .leaseOfSet }

        func isRefused(by redlock: Redlock) async throws -> Bool {
            switch self {
            case .body: try await redlock.withLockIfAvailable("report", { true }) == nil
            case .lease: try await redlock.tryAcquire("report") == nil
            case .bodyOfSet: try await redlock.withLockIfAvailable(["mail", "report"], { true }) == nil
            case .leaseOfSet: try await redlock.tryAcquire(["mail", "report"]) == nil
            }
        }
    }

    @Test(arguments: Call.allCases, [LockMode.exclusive, .shared])
    func `a call that its own lock refuses warns once, with a remedy that works`(call: Call, outer: LockMode) async throws {
        try await withLoggingClient { _, redlock, log in
            for next in [call] + Call.allCases {
                let isRefused = try await redlock.withLock("report", outer) { try await next.isRefused(by: redlock) }
                #expect(isRefused)
                #expect(log.count(Self.refusal) == 1)
            }
            let line = try #require(log.lines.first { $0.hasPrefix(Self.refusal) })
            #expect(line.contains("report") && line.contains("withLockIfAvailable(options: .reentrant)"))
            #expect(line.contains("make the outer call exclusive") == (outer == .shared))
            #expect(line.contains("the other names inside") == call.isForSet)

            let hasWorked = Shared(false)
            try await redlock.withLock("report") {
                _ = try await redlock.withLockIfAvailable("report", options: .reentrant) {
                    _ = try await redlock.withLockIfAvailable("mail") { hasWorked.withLock { $0 = true } }
                }
            }
            #expect(hasWorked.withLock { $0 })
        }
    }

    @Test func `a job that skips itself warns`() async throws {
        try await withLoggingClient { fleet, redlock, log in
            async let _ = redlock.every(.seconds(10), "report") { _ = try await Call.body.isRefused(by: redlock) }
            await fleet.advance(by: .seconds(25))
            #expect(log.count("a job has completed") == 3 && log.count(Self.refusal) == 1)
        }
    }

    @Test(arguments: Call.allCases) func `a call from another task is refused in silence`(call: Call) async throws {
        try await withLoggingClient { _, redlock, log in
            let isRefused = try await redlock.withLock("report") { try await Task { try await call.isRefused(by: redlock) }.value }
            #expect(isRefused && log.count(Self.refusal) == 0)
        }
    }

    @Test func `a reader does not blame its own share for another holder's lock`() async throws {
        try await withLoggingClient { fleet, redlock, log in
            await fleet.take("mail")
            let lease = try await redlock.withLock("report", .shared) { try await redlock.tryAcquire(["mail", "report"], .shared) }
            #expect(lease == nil && log.count(Self.refusal) == 0)
        }
    }

    @Test func `a semaphore that passes its caller's own permit is silent`() async throws {
        try await withLoggingClient { _, redlock, log in
            let pool = redlock.semaphore("pool", permits: 2)
            let hasWorked = try await pool.withPermit { try await pool.withPermitIfAvailable { true } }
            #expect(hasWorked == true && log.count(Self.refusal) == 0)
        }
    }

    // MARK: A leader that leaves

    @Test func `a leader whose body throws logs that, with the details at debug level only`() async throws {
        try await withLoggingClient { _, redlock, log in
            await #expect(throws: DiscreetError.self) { try await redlock.lead("scheduler") { _ in throw DiscreetError() } }
            let lines = log.lines.filter { $0.hasPrefix(Self.departure) }
            #expect(lines.map { $0.contains("scheduler") && $0.contains("a query has failed") } == [true])
            #expect(log.lines.filter { $0.contains("alice") }.map { $0.hasPrefix("debug") } == [true])
        }
    }

    @Test func `a leader whose body throws an error about its own lock logs that too`() async throws {
        try await withLoggingClient { _, redlock, log in
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.lead("scheduler") { _ in try await redlock.withLock("scheduler") {} }
            }
            #expect(error?.code == .nested && log.count(Self.departure) == 1)
        }
    }

    @Test(arguments: [false, true]) func `a leader that is cancelled or shut down logs only its term`(byShutdown: Bool) async throws {
        try await withLoggingClient { fleet, redlock, log in
            let leader = Task {
                try await redlock.lead("scheduler") { _ in
                    try? await fleet.clock.sleep(for: .seconds(60))
                    throw DiscreetError()
                }
            }
            await fleet.advance(by: .seconds(1))
            #expect(await fleet.nodes(holding: "scheduler") >= 2)
            if byShutdown { await redlock.shutdown() } else { leader.cancel() }
            _ = await leader.result
            #expect(log.count("leader") == log.count("info this client"))
        }
    }
}
