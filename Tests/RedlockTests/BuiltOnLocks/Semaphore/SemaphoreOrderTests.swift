import CoreMetrics
import Logging
import MetricsTestKit
import Redlock
import RedlockCore
import RedlockTesting
import TestSupport
import Testing

/// Calls get permits in order across clients, and the turnstile that orders them costs little.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct SemaphoreOrderTests {
    struct Workload: Sendable {
        let permits: Int
        /// How many tasks each client has.
        let tasks: [Int]
        let meanHold: Duration
        var leastUse = 0.9
    }

    private struct Ledger {
        var random = Jitter(seed: 1)
        var calls = 0
        /// For each waiting call, how many later ones were served.
        var overtakes: [Int: Int] = [:]
        var mostOvertakes = 0
        var failures = 0
        var busyTime = Duration.zero

        mutating func beginCall() -> Int {
            calls += 1
            overtakes[calls] = 0
            return calls
        }

        mutating func serve(_ call: Int) {
            overtakes[call] = nil
            for older in overtakes.keys where older < call { overtakes[older]? += 1 }
            mostOvertakes = max(mostOvertakes, overtakes.values.max() ?? 0)
        }
    }

    /// Runs the workload on one node for as long as 150 grants need at best.
    private static func run(_ load: Workload) async throws -> (ledger: Ledger, use: Double) {
        try await TestFleet.inVirtualTime(nodes: 1) { fleet in
            await fleet.delay(node: 1, by: .microseconds(500))
            var pools: [RedlockSemaphore] = []
            for count in load.tasks {
                pools += Array(repeating: try await fleet.connectedClient().semaphore("pool", permits: load.permits), count: count)
            }
            let ledger = Shared(Ledger())
            // The tasks begin one after another, because calls of the same instant have no order.
            let stagger = min(load.meanHold / 20, .milliseconds(10))
            let start = fleet.elapsed + stagger * pools.count
            let length = max(load.meanHold * 150 / load.permits, load.meanHold * 3)
            @Sendable func use(_ pool: RedlockSemaphore) async throws {
                let call = ledger.withLock { $0.beginCall() }
                try await pool.withPermit { _ in
                    let now = fleet.elapsed
                    let hold = ledger.withLock { ledger in
                        let hold = load.meanHold * Int(ledger.random.next() % 2_000) / 1_000
                        ledger.serve(call)
                        ledger.busyTime += max(min(now + hold, start + length) - max(now, start), .zero)
                        return hold
                    }
                    try await fleet.clock.sleep(for: hold)
                }
            }
            var tasks: [Task<Void, Never>] = []
            for pool in pools {
                let task = Task {
                    while (try? await use(pool)) != nil {}
                    ledger.withLock { $0.failures += 1 }
                }
                tasks.append(task)
                await fleet.advance(by: stagger)
            }
            await fleet.advance(by: length)
            let result = ledger.withLock { $0 }
            for task in tasks { task.cancel() }
            return (result, result.busyTime / (length * load.permits))
        }
    }

    @Test(
        .long,
        arguments: [
            Workload(permits: 40, tasks: [40, 1, 1], meanHold: .seconds(30)),
            Workload(permits: 3, tasks: [30, 1, 1, 1, 1], meanHold: .milliseconds(400)),
            Workload(permits: 10, tasks: Array(repeating: 1, count: 20), meanHold: .seconds(1)),
            Workload(permits: 10, tasks: [10, 10, 10], meanHold: .milliseconds(20), leastUse: 0.7),
        ])
    func `no call fails or is overtaken often, and the permits stay in use`(load: Workload) async throws {
        let (ledger, use) = try await Self.run(load)
        #expect(ledger.failures == 0)
        #expect(ledger.mostOvertakes <= 3)
        #expect(use >= load.leastUse)
    }

    /// One turn for each call would keep only ten permits in use.
    @Test(arguments: [[60], [30, 30]])
    func `the turnstile does not limit clients that have many calls`(tasks: [Int]) async throws {
        let load = Workload(permits: 40, tasks: tasks, meanHold: .milliseconds(10), leastUse: 0.65)
        let use = try await Self.run(load).use
        #expect(use >= load.leastUse)
    }

    @Test func `while nobody waits, a permit takes two round trips, and one if it was free before`() async throws {
        try await TestFleet.inVirtualTime(nodes: 1) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 3)
            await fleet.delay(node: 1, by: .milliseconds(10))
            for roundTrips in [2, 1, 1] {
                let call = TimedCall(in: fleet) { try await pool.acquire().lease }
                await fleet.advance(by: .seconds(1))
                #expect(call.outcome == .granted && call.duration == .milliseconds(10) * roundTrips)
                Task { await call.lease?.release() }
                await fleet.advance(by: .seconds(1))
            }
        }
    }

    @Test(arguments: [1, 3, 20])
    func `a client that only tries does not take a permit back from one that waits`(permits: Int) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let worker = try await fleet.connectedClient().semaphore("pool", permits: permits)
            let other = try await fleet.connectedClient().semaphore("pool", permits: permits)
            var held: [RedlockSemaphore.Permit] = []
            for _ in 0..<permits { held.append(try await worker.acquire()) }
            let waiter = TimedCall(in: fleet) { try await other.acquire().lease }
            await fleet.advance(by: .seconds(3))
            await held[0].release()
            #expect(try await worker.tryAcquire() == nil)
            await fleet.settle()
            #expect(waiter.lease.map { $0.remainingValidity > .seconds(25) && $0.fencingToken > held[0].lease.fencingToken } == true)
        }
    }

    /// - Parameter place: how many clients wait ahead of the one that stops.
    @Test(arguments: [(place: 0, dies: false), (place: 1, dies: false), (place: 0, dies: true), (place: 1, dies: true)], [0, 1_500])
    func `a waiter that stops delays the others for at most 5 s, and loses no lease`(fault: (place: Int, dies: Bool), releaseAfterMs: Int)
        async throws
    {
        try await inEachOrder(seeds: 0..<1) { fleet in
            let log = RecordedLog(from: .warning)
            let victim = try Redlock(configuration: RedlockConfiguration(nodes: fleet.urls), logger: log.logger)
            let held = try await fleet.connectedClient().semaphore("pool", permits: 1).acquire()
            var clients = [victim, try await fleet.connectedClient()]
            if fault.place == 1 { clients.insert(try await fleet.connectedClient(), at: 0) }
            var calls: [Task<Void, any Error>] = []
            for client in clients {
                calls.append(Task { try await client.semaphore("pool", permits: 1).withPermit(waiting: .seconds(60)) {} })
                await fleet.advance(by: .milliseconds(100))
            }
            if fault.dies { await fleet.kill(victim) } else { await fleet.pause(victim) }
            let stoppedAt = fleet.elapsed
            await fleet.advance(by: .milliseconds(releaseAfterMs))
            await held.release()
            try await calls.last?.value
            #expect(fleet.elapsed - stoppedAt <= .seconds(5))
            guard !fault.dies else { return }
            await fleet.resume(victim)
            try await calls[fault.place].value
            #expect(victim.statistics.lost == 0 && victim.statistics.failedExtensions == 0 && victim.statistics.granted == 1)
            await fleet.settle()
            #expect(log.count("pool") == 0, "\(log.lines)")
        }
    }

    @Test(arguments: [nil, Duration.seconds(1)])
    func `a taken turnstile does not make a free permit look taken`(waiting: Duration?) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 2)
            await fleet.take("pool#turnstile-2")
            let calls = (0..<3).map { _ in
                TimedCall(in: fleet) { try await (waiting == nil ? pool.tryAcquire() : pool.acquire(waiting: waiting))?.lease }
            }
            await fleet.advance(by: .milliseconds(1_500))
            #expect(calls.count(.granted) == 2 && calls.count(.pending) == 0)
        }
    }

    @Test func `a waiter keeps nobody from permits beyond its limit, or from an error`() async throws {
        try await withTwoVirtualClients(seeds: 0..<1) { fleet, one, other in
            await fleet.take("pool#0")
            let waiter = TimedCall(in: fleet) { try await one.semaphore("pool", permits: 1).acquire().lease }
            await fleet.advance(by: .seconds(1))
            let start = fleet.elapsed
            try await other.semaphore("pool", permits: 2).withPermit {}
            let error = await #expect(throws: RedlockError.self) {
                try await other.semaphore("pool", permits: 1).acquire(ttl: .zero, options: .manual)
            }
            #expect(error?.code == .invalidConfiguration)
            #expect(fleet.elapsed == start && waiter.outcome == .pending)
        }
    }

    @Test func `a waiter whose requests all expire keeps nobody from a free permit`() async throws {
        try await TestFleet.inVirtualTime(nodes: 1) { fleet in
            let doomed = try await fleet.connectedClient().semaphore("pool", permits: 2)
            let other = try await fleet.connectedClient().semaphore("pool", permits: 2)
            await fleet.delay(node: 1, by: .milliseconds(30))
            let waiter = TimedCall(in: fleet) {
                try await doomed.acquire(ttl: .milliseconds(20), waiting: .seconds(60), options: .manual).lease
            }
            await fleet.advance(by: .seconds(2))
            let call = TimedCall(in: fleet) { try await other.acquire(waiting: .seconds(60)).lease }
            await fleet.advance(by: .seconds(5))
            #expect(waiter.outcome == .pending && call.outcome == .granted)
        }
    }

    #if Services || Metrics
    @Test func `the gauges count each waiting call, and not the turnstile`() async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            let metrics = TestMetrics()
            let redlock = try withMetricsFactory(metrics) { try Redlock(configuration: fleet.configuration) }
            func expectWaiting(_ count: Double) async throws {
                try await fleet.withClockStopped {
                    try await eventually("\(count) calls wait") {
                        await fleet.advance(by: .seconds(1))
                        return metrics.meters(label: "redlock_waiting").first?.lastValue == count
                    }
                }
            }
            for slot in 0..<2 { await fleet.take("pool#\(slot)", for: .seconds(9_000)) }
            let calls = (0..<200).map { _ in Task { try await redlock.semaphore("pool", permits: 2).acquire(waiting: .seconds(9_000)) } }
            try await expectWaiting(200)
            #expect(await fleet.nodes(holding: "pool#turnstile-2") == 3)
            for call in calls { call.cancel() }
            try await expectWaiting(0)
            #expect(metrics.meters(label: "redlock_held").first?.values == [])
            #expect(await fleet.nodes(holding: "pool#turnstile-2") == 0)
        }
    }
    #endif
}
