import Logging
import Redlock
import RedlockCore
import RedlockTesting
import TestSupport
import Testing

/// Every kind of lock recovers by itself from a short disturbance, while calls keep arriving.
///
/// The calls arrive at a fixed rate, as requests to a service do. Tasks in a loop would slow down with the lock, and so hide
/// a backlog that never goes away.
@Suite(.takesTurns, .timeLimit(.minutes(10))) struct RecoveryTests {
    enum Kind: Sendable, Equatable {
        case lock, readersAndWriters, set
        case permits(Int)

        static let all = [Kind.lock, .readersAndWriters, .set, .permits(4)]

        var mostHolders: Int { if case .permits(let count) = self { count } else { 1 } }

        func run(on redlock: Redlock, isReader: Bool = false, _ body: @escaping @Sendable () async throws -> Void) async throws {
            switch self {
            case .lock: try await redlock.withLock("a") { try await body() }
            case .readersAndWriters: try await redlock.withLock("a", isReader ? .shared : .exclusive) { try await body() }
            case .set: try await redlock.withLock(["a", "b"]) { try await body() }
            case .permits(let count): try await redlock.semaphore("a", permits: count).withPermit { try await body() }
            }
        }
    }

    enum Disturbance: CaseIterable, Sendable { case workStalls, nodesStall, waiterFreezes }

    struct Case: Sendable, CustomTestStringConvertible {
        let kind: Kind
        let disturbance: Disturbance
        let nodes: Int
        let roundTrip: Duration
        var clients = 8
        var meanHold: Duration
        var callsPerSecond: Double

        /// A load of about half of what the lock can carry, if passing it on takes four round trips.
        init(_ kind: Kind, _ disturbance: Disturbance, nodes: Int, roundTripMs: Int) {
            self.kind = kind
            self.disturbance = disturbance
            self.nodes = nodes
            roundTrip = .milliseconds(roundTripMs)
            meanHold = .milliseconds(100)
            callsPerSecond = Double(kind.mostHolders) / 2 * (Duration.seconds(1) / (meanHold + roundTrip * 4))
        }

        /// A semaphore with more calls than its turnstile can pass, which is one in two round trips.
        init(permits: Int, clients: Int, callsPerSecond: Double, meanHoldMs: Int, roundTripMs: Int = 20) {
            self.init(.permits(permits), .workStalls, nodes: 1, roundTripMs: roundTripMs)
            self.clients = clients
            self.callsPerSecond = callsPerSecond
            meanHold = .milliseconds(meanHoldMs)
        }

        var testDescription: String {
            "\(kind), \(disturbance), \(nodes) nodes at \(roundTrip), \(clients) clients, \(Int(callsPerSecond)) calls a second"
        }
    }

    private static let quickCases = [
        Case(.lock, .waiterFreezes, nodes: 3, roundTripMs: 2),
        Case(.readersAndWriters, .waiterFreezes, nodes: 1, roundTripMs: 20),
        Case(.set, .waiterFreezes, nodes: 1, roundTripMs: 2),
        Case(permits: 8, clients: 16, callsPerSecond: 35, meanHoldMs: 100),
    ]

    private static let allCases = Kind.all.flatMap { kind in
        Disturbance.allCases.flatMap { disturbance in
            [1, 3].flatMap { nodes in [2, 20].map { Case(kind, disturbance, nodes: nodes, roundTripMs: $0) } }
        }
    }

    private static let busySemaphores = [
        Case(permits: 50, clients: 16, callsPerSecond: 50, meanHoldMs: 500),
        Case(permits: 50, clients: 120, callsPerSecond: 50, meanHoldMs: 500),
        Case(permits: 5, clients: 16, callsPerSecond: 30, meanHoldMs: 40),
    ]

    @Test(arguments: quickCases)
    func `the backlog is gone 20 s after a disturbance, and no call fails`(load: Case) async throws { try await Self.check(load) }

    @Test(.long, arguments: busySemaphores)
    func `that holds for a semaphore with more calls than turns`(load: Case) async throws { try await Self.check(load) }

    @Test(.long, arguments: allCases)
    func `that holds for every kind, disturbance and distance`(load: Case) async throws { try await Self.check(load) }

    private static func check(_ load: Case) async throws {
        try await inEachOrder(nodes: load.nodes, seeds: 0..<1, realTimeLimit: .seconds(300)) { fleet in
            for node in 1...load.nodes { await fleet.delay(node: node, by: load.roundTrip) }
            let service = try await Service(load, in: fleet)
            let arrivals = Task { try await service.takeRequests() }
            defer { arrivals.cancel() }
            await fleet.advance(by: .seconds(2))
            try await service.disturb()
            await fleet.advance(by: .seconds(20))

            let ledger = service.ledger.withLock { $0 }
            let longestWait = fleet.elapsed - (ledger.waitingSince.values.min() ?? fleet.elapsed)
            #expect(ledger.failures.isEmpty, "\(ledger.failures.count) calls failed, the first with: \(ledger.failures.first ?? "")")
            #expect(ledger.waitingSince.count <= max(load.kind.mostHolders, 3) && longestWait < .seconds(1))
            #expect(ledger.longestGap <= .seconds(5))
            #expect(Double(ledger.grants) > load.callsPerSecond * 20)
        }
    }
}

extension RecoveryTests {
    private struct Ledger {
        var random = Jitter(seed: 1)
        var waitingSince: [Int: Duration] = [:]
        var failures: [String] = []
        var grants = 0
        var lastGrantAt: Duration?
        /// The longest time between two grants.
        var longestGap = Duration.zero
        /// No work ends before this time.
        var workResumesAt = Duration.zero

        mutating func draw(below limit: Int) -> Int { Int(random.next() % UInt64(limit)) }

        mutating func recordGrant(of call: Int, at now: Duration) {
            waitingSince[call] = nil
            grants += 1
            longestGap = max(longestGap, now - (lastGrantAt ?? now))
            lastGrantAt = now
        }
    }

    /// The clients of one service, whose requests each need the lock.
    private struct Service: Sendable {
        let load: Case
        let fleet: TestFleet
        var clients: [Redlock] = []
        /// Kept, because a client remembers what it knows of a semaphore only meanwhile.
        var semaphores: [RedlockSemaphore] = []
        let ledger = Shared(Ledger())

        init(_ load: Case, in fleet: TestFleet) async throws {
            self.load = load
            self.fleet = fleet
            let logger = RecordedLog(from: .error).logger
            clients = try (0..<load.clients).map { _ in try Redlock(configuration: RedlockConfiguration(nodes: fleet.urls), logger: logger)
            }
            semaphores = clients.map { $0.semaphore("a", permits: load.kind.mostHolders) }
            await fleet.advance(by: .seconds(1))
        }

        func takeRequests() async throws {
            for call in 0... {
                Task { await serve(call) }
                try await fleet.clock.sleep(for: .seconds(1 / load.callsPerSecond))
            }
        }

        private func serve(_ call: Int) async {
            let (client, hold, isReader) = ledger.withLock { ledger in
                ledger.waitingSince[call] = fleet.elapsed
                let hold = load.meanHold * (500 + ledger.draw(below: 1_000)) / 1_000
                return (clients[ledger.draw(below: clients.count)], hold, ledger.draw(below: 2) == 0)
            }
            do {
                try await load.kind.run(on: client, isReader: isReader) {
                    ledger.withLock { $0.recordGrant(of: call, at: fleet.elapsed) }
                    try await fleet.clock.sleep(for: hold)
                    let stall = ledger.withLock { $0.workResumesAt } - fleet.elapsed
                    if stall > .zero { try await fleet.clock.sleep(for: stall) }
                }
            } catch {
                ledger.withLock { ledger in
                    ledger.waitingSince[call] = nil
                    ledger.failures.append("\(error)")
                }
            }
        }

        func disturb() async throws {
            switch load.disturbance {
            case .workStalls:
                ledger.withLock { $0.workResumesAt = fleet.elapsed + .seconds(3) }
                await fleet.advance(by: .seconds(3))
            case .nodesStall:
                for node in 1...load.nodes { await fleet.pause(node: node) }
                await fleet.advance(by: .seconds(3))
                for node in 1...load.nodes { await fleet.resume(node: node) }
            case .waiterFreezes:
                // The work stalls for just long enough that the victim certainly waits, and holds nothing.
                let victim = try await fleet.connectedClient()
                ledger.withLock { $0.workResumesAt = fleet.elapsed + .seconds(1) }
                await fleet.advance(by: .milliseconds(500))
                Task { try await load.kind.run(on: victim) { Issue.record("the victim did not wait") } }
                await fleet.advance(by: .milliseconds(400))
                await fleet.pause(victim)
            }
        }
    }
}
