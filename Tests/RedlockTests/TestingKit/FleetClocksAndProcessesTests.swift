import Foundation
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// The dates, clock steps, and frozen or killed clients of a `TestFleet`.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct FleetClocksAndProcessesTests {
    /// The nodes' time, as the start of the current period of a new job that runs every second.
    private func nodesTime(of redlock: Redlock, job: String) async -> Duration? {
        let (starts, start) = AsyncStream.makeStream(of: Duration.self)
        return await withThrowingTaskGroup { group in
            group.addTask { try await redlock.every(.seconds(1), job) { start.yield($0.periodStart) } }
            defer { group.cancelAll() }
            return await starts.first { _ in true }
        }
    }

    // MARK: Dates

    @Test func `a test begins at the date that it chooses, and only advancing moves that`() async throws {
        let start = try Date.ISO8601FormatStyle().parse("2031-03-29T12:00:00Z")
        try await TestFleet.inVirtualTime(nodes: 3, startingAt: start, skipsIdleTime: true) { fleet in
            #expect(fleet.date == start)
            await fleet.advance(by: .seconds(90))
            await fleet.fastForward(by: .seconds(1_000))
            #expect(fleet.date == start + 90)
            let time = try await nodesTime(of: Redlock(configuration: fleet.configuration), job: "clock")
            #expect(time == .seconds(start.timeIntervalSince1970 + 90))
        }
        #expect(try await TestFleet.inVirtualTime { $0.date }.formatted(.iso8601) == "2027-01-15T08:00:00Z")
    }

    @Test(arguments: [0, 5e9, .nan]) func `a start date out of range is refused`(seconds: Double) async {
        let start = Date(timeIntervalSince1970: seconds)
        let error = await #expect(throws: (any Error).self) { try await TestFleet.inVirtualTime(startingAt: start) { _ in } }
        #expect(error.map { "\($0)" } == "the date in startingAt: would set a node's clock outside of the years 1971 to 2099")
    }

    // MARK: Clock steps

    @Test func `steps of the nodes' clocks add up, and leave the true date alone`() async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            let start = fleet.date
            await fleet.stepClocks(by: .seconds(7_200))
            await fleet.stepClocks(by: .seconds(-3_600))
            #expect(fleet.date == start)
            let time = try await nodesTime(of: Redlock(configuration: fleet.configuration), job: "clock")
            #expect(time == .seconds(start.timeIntervalSince1970 + 3_600))
        }
    }

    @Test func `a step forward expires the keys of that node alone`() async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            await fleet.take("job", for: .seconds(60))
            await fleet.stepClock(node: 2, by: .seconds(61))
            #expect(await fleet.nodes(holding: "job") == 2)
        }
    }

    private static let sixtyYearsBack: Int64 = -60 * 366 * 86_400

    @Test(arguments: [Int64.min, .max, sixtyYearsBack]) func `a step out of range fails the test`(seconds: Int64) async {
        let error = await #expect(throws: (any Error).self) {
            try await TestFleet.inVirtualTime { await $0.stepClocks(by: .seconds(seconds)) }
        }
        #expect(error.map { "\($0)".contains("outside of the years 1971 to 2099") } == true)
    }

    // MARK: Cooldowns

    @Test func `free ends a cooldown, and a waiting client gets the lock`() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            try await one.withLock("nightly", options: .extending(atLeast: .seconds(3_600))) {}
            #expect(try await other.tryAcquire("nightly") == nil)
            async let grantedAt = other.withLock("nightly", waiting: .seconds(7_200)) { fleet.elapsed }
            await fleet.advance(by: .seconds(5))
            await fleet.free("nightly")
            #expect(try await grantedAt < .seconds(6))
        }
    }

    // MARK: Killed clients

    @Test(arguments: [false, true]) func `a killed client releases nothing, and its body is cancelled`(wasPaused: Bool) async throws {
        try await withTwoVirtualClients { fleet, dying, other in
            let end = await #expect(throws: RedlockError.self) {
                try await dying.withLock("job", ttl: .seconds(30)) {
                    if wasPaused { await fleet.pause(dying) }
                    await fleet.kill(dying)
                    #expect(Task.isCancelled)
                    try Task.checkCancellation()
                }
            }
            #expect(end?.code == .shutDown)
            let commands = await fleet.commands()
            let error = await #expect(throws: RedlockError.self) { try await dying.acquire("another") }
            #expect(error?.code == .shutDown)
            #expect(await fleet.commands() == commands)
            #expect(await fleet.nodes(holding: "job") == 3)
            #expect(fleet.elapsed < .seconds(1))

            let grantedAt = try await other.withLock("job", waiting: .seconds(60)) { fleet.elapsed }
            #expect(grantedAt >= .seconds(30) && grantedAt < .seconds(32))
        }
    }

    @Test func `the run of a killed process has no outcome, so another process repeats it`() async throws {
        try await withTwoVirtualClients { fleet, dying, other in
            // The body returns, which would complete the run if the process could still store that.
            let error = await #expect(throws: RedlockError.self) {
                try await dying.every(.seconds(3_600), "report") { await fleet.kill(dying) }
            }
            #expect(error?.code == .shutDown)

            let attempts = Shared<[Int]>([])
            async let _ = other.every(.seconds(3_600), "report") { run in attempts.withLock { $0.append(run.attempt) } }
            await fleet.advance(by: .seconds(120))
            #expect(attempts.withLock { $0 } == [2])
        }
    }

    // MARK: Frozen clients

    @Test(arguments: [false, true]) func `a client that stays paused does not keep the test from ending`(skipsIdleTime: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3, skipsIdleTime: skipsIdleTime) { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            await withThrowingTaskGroup { group in
                group.addTask { try await redlock.every(.seconds(3_600), "report") { try await fleet.clock.sleep(for: .seconds(600)) } }
                await fleet.advance(by: .seconds(5))
                await fleet.pause(redlock)
                await fleet.advance(by: .seconds(60))
                #expect(await fleet.nodes(holding: "report") == 0)
                group.cancelAll()
            }
            await fleet.pause(redlock)
            await redlock.shutdown()
        }
    }

    @Test(.long) func `a client stays paused for as long as the test makes time pass`() async throws {
        try await withTwoVirtualClients(seeds: 0..<2) { fleet, frozen, other in
            let lease = try await frozen.acquire("job")
            await fleet.pause(frozen)
            let isReleased = Shared(false)
            async let releasing: Void = {
                await lease.release()
                isReleased.withLock { $0 = true }
            }()
            await fleet.advance(by: .seconds(400))
            try await fleet.clock.sleep(for: .seconds(400))
            await fleet.take("other", for: .seconds(400))
            try await other.withLock("other", waiting: .seconds(500)) {}
            #expect(isReleased.withLock { $0 } == false)
            await fleet.resume(frozen)
            await releasing
        }
    }

    @Test func `a test that waits for a paused client while other code sleeps is told so`() async {
        let error = await #expect(throws: (any Error).self) {
            try await TestFleet.inVirtualTime(nodes: 1, waiting: .milliseconds(200)) { fleet in
                let redlock = try Redlock(configuration: fleet.configuration)
                async let _ = fleet.clock.sleep(for: .seconds(3_600))
                await fleet.pause(redlock)
                await redlock.shutdown()
            }
        }
        #expect(error.map { "\($0)".contains("A client is paused, so none of its calls can return") } == true)
    }
}
