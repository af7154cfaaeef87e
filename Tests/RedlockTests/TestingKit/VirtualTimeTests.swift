import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// Tests of services that move the clock of their fleet. Each logs its events, and the log is the same in every run.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct VirtualTimeTests {
    /// The events of one run, in order.
    private final class EventLog: Sendable {
        private let lines = Mutex<[String]>([])
        func record(_ line: String) { lines.withLock { $0.append(line) } }
        var events: [String] { lines.withLock { $0 } }
    }

    /// The runs of a test that computes for seconds. Each is a test case, and so has its own time limit.
    private static let slowRuns = LongChecks.cases(1...10)

    /// Runs `body` in virtual time `times` times, and requires the same `expected` log from each run. Plain tests run it once.
    private func always(
        _ expected: [String], times: Int = 10, _ body: @escaping @Sendable (TestFleet, EventLog) async throws -> Void
    ) async throws {
        for _ in LongChecks.cases(0..<times) {
            let events = try await TestFleet.inVirtualTime(nodes: 3) { fleet in
                let log = EventLog()
                try await body(fleet, log)
                return log.events
            }
            try #require(events == expected)
        }
    }

    @Test func `a lost lock cancels the body`() async throws {
        try await always(["goes on", "cancelled", "lost"], times: 100) { fleet, log in
            let redlock = try Redlock(configuration: fleet.configuration)
            do {
                try await redlock.withLock("orders/42") { _ in
                    await fleet.take("orders/42")
                    await fleet.advance(by: .seconds(9))
                    log.record(Task.isCancelled ? "cancelled" : "goes on")
                    await fleet.advance(by: .seconds(1))
                    log.record(Task.isCancelled ? "cancelled" : "goes on")
                }
            } catch let error as RedlockError {
                log.record("\(error.code)")
            }
        }
    }

    @Test func `nodes that answer more slowly than a connection may be silent give locks all the same`() async throws {
        try await always(["locked"]) { fleet, log in
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(1500)) }
            var configuration = fleet.configuration
            configuration.connection.timeout = .seconds(1)
            configuration.connection.longestSilence = .seconds(1)
            let redlock = try Redlock(configuration: configuration)
            async let job: Void = redlock.withLock("job", waiting: .seconds(60)) { _ in log.record("locked") }
            await fleet.advance(by: .seconds(30))
            try await job
        }
    }

    @Test func `a restarted node votes again after maxTTL`() async throws {
        try await always(["unreachable", "unreachable", "locked"]) { fleet, log in
            let redlock = try Redlock(configuration: fleet.configuration)
            await fleet.kill(node: 1)
            await fleet.kill(node: 2)
            try await fleet.restart(node: 2)
            for seconds in [1, 59, 10] {
                await fleet.advance(by: .seconds(seconds))
                do {
                    try await redlock.withLock("job", waiting: .zero) { _ in log.record("locked") }
                } catch let error as RedlockError {
                    log.record("\(error.code)")
                }
            }
        }
    }

    @Test func `waiting clients get the lock in FIFO order`() async throws {
        try await always(["first", "second", "third"]) { fleet, log in
            let clients = try (0..<3).map { _ in try Redlock(configuration: fleet.configuration) }
            await fleet.take("printer")
            let waiting = zip(clients, ["first", "second", "third"]).map { client, name in
                Task { try await client.withLock("printer", waiting: .seconds(60)) { _ in log.record(name) } }
            }
            await fleet.advance(by: .seconds(2))
            #expect(log.events.isEmpty)
            await fleet.free("printer")
            for task in waiting { try await task.value }
        }
    }

    @Test func `leadership moves when the leader is frozen`() async throws {
        try await always(["a leads", "b leads", "a is notified"]) { fleet, log in
            let a = try Redlock(configuration: fleet.configuration)
            let b = try Redlock(configuration: fleet.configuration)
            let leaders = [(a, "a"), (b, "b")].map { client, name in
                Task {
                    try await client.lead("scheduler", ttl: .seconds(2)) { _ in
                        log.record("\(name) leads")
                        try? await fleet.clock.sleep(for: .seconds(3600))
                        if name == "a" { log.record("a is notified") }
                    }
                }
            }
            await fleet.advance(by: .seconds(1))
            await fleet.pause(a)
            await fleet.advance(by: .seconds(3))
            await fleet.resume(a)
            for leader in leaders { leader.cancel() }
            for leader in leaders { try await leader.value }
        }
    }

    @Test(arguments: slowRuns) func `others see who leads`(run _: Int) async throws {
        try await always(["nobody", "web-1", "nobody"], times: 1) { fleet, log in
            var configuration = fleet.configuration
            configuration.holderName = "web-1"
            let redlock = try Redlock(configuration: configuration)
            try await redlock.withLock("warm") {}
            let watch = Task {
                for await leader in redlock.leader(of: "scheduler", every: .seconds(600)) { log.record(leader?.name ?? "nobody") }
            }
            await fleet.advance(by: .seconds(300))
            let lease = try await redlock.acquire("scheduler")
            await fleet.advance(by: .seconds(600))
            await lease.release()
            await fleet.advance(by: .seconds(600))
            watch.cancel()
        }
    }

    @Test(arguments: slowRuns)
    func `a semaphore can wait for other holders and not for nodes, or for nodes and not for holders`(run _: Int) async throws {
        try await always(Array(repeating: "unreachable", count: 5) + ["a permit"], times: 1) { fleet, log in
            var configuration = fleet.configuration
            configuration.quarantinesRestartedNodes = false
            configuration.waitingForNodes = .zero
            let redlock = try Redlock(configuration: configuration)
            let reports = redlock.semaphore("reports", permits: 2)
            for slot in 0..<2 { await fleet.take("reports#\(slot)", for: .seconds(600)) }
            let calls = (0..<5).map { _ in
                Task {
                    do throws(RedlockError) { _ = try await reports.acquire(waiting: .seconds(3600)) } catch { log.record("\(error.code)") }
                }
            }
            await fleet.advance(by: .seconds(60))
            #expect(log.events.isEmpty)
            for node in 1...2 { await fleet.kill(node: node) }
            await fleet.advance(by: .seconds(10))
            for call in calls { await call.value }
            var waitsForNodes = LeaseOptions.extending
            waitsForNodes.waitingForNodes = .seconds(600)
            let permit = Task { [waitsForNodes] in
                if try await reports.tryAcquire(options: waitsForNodes) != nil { log.record("a permit") }
            }
            await fleet.advance(by: .seconds(500))
            for node in 1...2 { try await fleet.restart(node: node) }
            await fleet.advance(by: .seconds(10))
            try await permit.value
        }
    }

    // MARK: The examples of the article

    private struct Service { func charge() async throws { try Task.checkCancellation() } }

    @Test func `a lost lock, as the article shows it`() async throws {
        let service = Service()
        // example: TestingYourService
        try await TestFleet.inVirtualTime { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            await #expect(throws: RedlockError.self) {
                try await redlock.withLock("orders/42") {
                    await fleet.take("orders/42")  // another client takes over the lock
                    await fleet.advance(by: .seconds(10))  // the client detects the loss and cancels this closure
                    try await service.charge()
                }
            }
        }
        // end
    }

    // example: TestingYourService
    struct FakeShop {
        private let guardian = FencingGuard()

        func setStock(_ amount: Int, fencingToken: UInt64) async throws { try guardian.write("stock", fencingToken: fencingToken) {} }
    }
    // end

    @Test func `a write that comes too late, as the article shows it`() async throws {
        try await TestFleet.inVirtualTime { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let other = try Redlock(configuration: fleet.configuration)
            let shop = FakeShop()
            do {
                // example: TestingYourService
                try await redlock.withLock("stock") { lease in
                    await fleet.pause(redlock)
                    await fleet.advance(by: .seconds(30))  // the lock expires
                    try await other.withLock("stock") { try await shop.setStock(9, fencingToken: $0.fencingToken) }
                    await #expect(throws: StaleFencingToken.self) { try await shop.setStock(10, fencingToken: lease.fencingToken) }
                    await fleet.resume(redlock)
                }
                // end
                Issue.record("the lock was held all the time")
            } catch let error as RedlockError {
                #expect(error.code == .lost)
            }
        }
    }

    // MARK: Rules

    @Test func `a test that waits forever says what for`() async throws {
        let error = await #expect(throws: (any Error).self) {
            try await TestFleet.inVirtualTime(waiting: .milliseconds(50)) { fleet in
                let redlock = try Redlock(configuration: fleet.configuration)
                await fleet.pause(node: 2)
                await fleet.take("orders/42")
                try await redlock.withLock("orders/42", waiting: .seconds(60)) { _ in }
            }
        }
        let text = error.map { "\($0)" } ?? ""
        #expect(text.contains("wait for the lock \"orders/42\"") && text.contains("paused: redis+unix:///TestFleet/node2"), "\(text)")
    }

    #if Services || ServiceLifecycle
    @Test func `tests in parallel have clocks of their own, and other threads take real time`() async throws {
        try await withThrowingTaskGroup { group in
            for minutes in 1...8 {
                group.addTask {
                    try await TestFleet.inVirtualTime(nodes: 3) { fleet in
                        let redlock = try Redlock(configuration: fleet.configuration)
                        let log = EventLog()
                        let poller = Poller(clock: fleet.clock) { log.record("polled") }
                        let work = Task { try await redlock.withLock("work") { _ in try await poller.run() } }
                        await fleet.advance(by: .seconds(minutes * 60))
                        #expect(log.events.count == minutes + 1)
                        try await Task.sleep(for: .milliseconds(1))
                        #expect(log.events.count == minutes + 1)
                        work.cancel()
                        await #expect(throws: CancellationError.self) { try await work.value }
                        #expect(await fleet.nodes(holding: "work") == 0)
                    }
                }
            }
            try await group.waitForAll()
        }
    }
    #endif
}
