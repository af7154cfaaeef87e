import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A lock keeps its rate while more calls arrive than it can serve, and the surplus gives up.
extension RecoveryTests {
    private static let timeoutWarning = "keep `waiting` plus the closure within 80% of their timeout"

    private static let quickOverloads = [
        Case(overloading: .lock, nodes: 1, failsOver: true, clients: 8),
        Case(overloading: .twoOfThreeNames, nodes: 1, clients: 8),
    ]

    private static let allOverloads = (Kind.all + [.twoOfThreeNames]).flatMap { kind in
        [1, 12].flatMap { clients in
            [Case(overloading: kind, nodes: 3, clients: clients), Case(overloading: kind, nodes: 1, failsOver: true, clients: clients)]
        }
    }

    @Test(arguments: LongChecks.cases(quickOverloads))
    func `a lock keeps its rate at 20 times the load that fits`(load: Case) async throws { try await Self.checkRate(of: load, times: [20]) }

    @Test(.long, arguments: allOverloads)
    func `every kind keeps its rate under overload`(load: Case) async throws { try await Self.checkRate(of: load, times: [2, 20]) }

    @Test func `a request timeout below waiting is warned of once, and the remedy brings the rate back`() async throws {
        var load = Case(overloading: .lock, nodes: 1, clients: 1)
        let fullRate = try await Self.rateOfPatientCalls(load)
        load.callsPerSecond *= 4
        load.requestTimeout = .seconds(1)
        load.waiting = .seconds(10)
        let cutOff = try await Self.measure(load)
        #expect(cutOff.ledger.finishedBodies < fullRate / 2)
        #expect(cutOff.log.count(Self.timeoutWarning) == 1)

        load.waiting = load.longestWait(forRequestTimeout: .seconds(1))
        let cured = try await Self.measure(load)
        #expect(cured.ledger.finishedBodies * 100 >= fullRate * 85)
        #expect(cured.ledger.failures.allSatisfy { $0.code == .contended }, "no request reaches its timeout")
        #expect(cured.log.count(Self.timeoutWarning) == 0)
    }

    @Test(arguments: Kind.all + [.twoOfThreeNames], LongChecks.cases([1, 5]))
    func `with the warning's rule, no request reaches its timeout`(kind: Kind, timeoutSeconds: Int) async throws {
        var load = Case(overloading: kind, nodes: 1, clients: 8)
        load.callsPerSecond *= 4
        load.requestTimeout = .seconds(timeoutSeconds)
        load.waiting = load.longestWait(forRequestTimeout: .seconds(timeoutSeconds))
        // The queue has its full length only after a whole wait.
        let ledger = try await Self.measure(load) { await $0.fleet.advance(by: $0.load.waiting) }.ledger
        let cancelled = ledger.failures.count { $0.code != .contended }
        #expect(cancelled == 0)
        #expect(ledger.finishedBodies >= 30 && ledger.failures.count >= 30, "the lock is in use, and overloaded")
    }

    private static func checkRate(of load: Case, times factors: [Double]) async throws {
        let fullRate = try await rateOfPatientCalls(load)
        let leastPercent = [.lock, .readersAndWriters].contains(load.kind) ? 80 : 65
        for factor in factors {
            var overload = load
            overload.callsPerSecond *= factor
            let ledger = try await measure(overload).ledger
            let percent = ledger.finishedBodies * 100 / fullRate
            #expect(percent >= leastPercent, "at \(factor) times the load")
            let answerTime = load.waiting...load.waiting + .seconds(1)
            let wrongAnswer = ledger.failures.first { $0.code != .contended || !answerTime.contains($0.after) }
            #expect(!ledger.failures.isEmpty && wrongAnswer?.message == nil, "after \(wrongAnswer?.after ?? .zero)")
        }
    }

    /// How many bodies the same clients finish in a measurement if calls are always waiting, and nobody gives up.
    private static func rateOfPatientCalls(_ load: Case) async throws -> Int {
        var load = load
        load.callsPerSecond *= 2
        load.waiting = .seconds(1_000)
        let ledger = try await measure(load).ledger
        try #require(ledger.failures.isEmpty && ledger.finishedBodies >= 30 && ledger.waitingSince.count > load.clients)
        return ledger.finishedBodies
    }

    /// Runs the service until its queue has its full length, and then counts the bodies that finish in 4 s.
    private static func measure(
        _ load: Case, then finish: @escaping @Sendable (Service) async throws -> Void = { _ in }
    ) async throws -> (ledger: Ledger, log: RecordedLog) {
        try await TestFleet.inVirtualTime(nodes: load.nodes, skipsIdleTime: true, waiting: .seconds(300)) { fleet in
            let service = try await Service(load, in: fleet)
            let arrivals = Task { try await service.takeRequests() }
            defer { arrivals.cancel() }
            await fleet.advance(by: .seconds(2))
            service.ledger.withLock { $0.finishedBodies = 0 }
            await fleet.advance(by: .seconds(4))
            try await finish(service)
            return (service.ledger.withLock { $0 }, service.log)
        }
    }
}

extension RecoveryTests.Case {
    /// The longest `waiting` that the warning's rule allows. A body takes up to half as long again as the mean.
    fileprivate func longestWait(forRequestTimeout timeout: Duration) -> Duration {
        let longestBody: Duration = meanHold * 1.5
        return timeout * 0.8 - longestBody
    }

    /// The load that just fits if passing the lock on takes two round trips, from calls that wait for a second.
    fileprivate init(overloading kind: RecoveryTests.Kind, nodes: Int, failsOver: Bool = false, clients: Int) {
        self.init(kind, nil, nodes: nodes, roundTripMs: 10)
        self.failsOver = failsOver
        self.clients = clients
        waiting = .seconds(1)
        meanHold = .milliseconds(50)
        callsPerSecond = Double(kind.mostHolders) * (Duration.seconds(1) / (meanHold + roundTrip * 2))
    }
}
