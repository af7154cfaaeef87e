import Redlock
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
        /// Sets that overlap, so that a call may have to wait twice.
        case twoOfThreeNames
        case permits(Int)

        static let all = [Kind.lock, .readersAndWriters, .set, .permits(4)]

        var mostHolders: Int { if case .permits(let count) = self { count } else { 1 } }

        /// - Parameter variant: chooses the call's mode or names.
        func run(on redlock: Redlock, variant: Int = 1, _ body: @escaping @Sendable () async throws -> Void) async throws {
            switch self {
            case .lock: try await redlock.withLock("a") { try await body() }
            case .readersAndWriters: try await redlock.withLock("a", variant.isMultiple(of: 2) ? .shared : .exclusive) { try await body() }
            case .set: try await redlock.withLock(["a", "b"]) { try await body() }
            case .twoOfThreeNames: try await redlock.withLock([["a", "b"], ["a", "c"], ["b", "c"]][variant % 3]) { try await body() }
            case .permits(let count): try await redlock.semaphore("a", permits: count).withPermit { try await body() }
            }
        }
    }

    enum Disturbance: CaseIterable, Sendable { case workStalls, nodesStall, waiterFreezes }

    struct Case: Sendable, CustomTestStringConvertible {
        let kind: Kind
        let disturbance: Disturbance?
        let nodes: Int
        let roundTrip: Duration
        var clients = 8
        var meanHold: Duration
        var callsPerSecond: Double
        var failsOver = false
        var waiting = Duration.seconds(10)
        /// After how long the service cancels a request.
        var requestTimeout: Duration?

        /// A load of about half of what the lock can carry, if passing it on takes four round trips.
        init(_ kind: Kind, _ disturbance: Disturbance?, nodes: Int, roundTripMs: Int) {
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
            let trouble = disturbance.map { "\($0)" } ?? "overload"
            let servers = failsOver ? "a node that fails over" : "\(nodes) nodes"
            return "\(kind), \(trouble), \(servers) at \(roundTrip), \(clients) clients, \(Int(callsPerSecond)) calls a second"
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
            let service = try await Service(load, in: fleet)
            let arrivals = Task { try await service.takeRequests() }
            defer { arrivals.cancel() }
            await fleet.advance(by: .seconds(2))
            try await service.disturb()
            await fleet.advance(by: .seconds(20))

            let ledger = service.ledger.withLock { $0 }
            let longestWait = fleet.elapsed - (ledger.waitingSince.values.min() ?? fleet.elapsed)
            #expect(ledger.failures.isEmpty, "\(ledger.failures.count) calls failed, the first with: \(ledger.failures.prefix(1))")
            #expect(ledger.waitingSince.count <= max(load.kind.mostHolders, 3) && longestWait < .seconds(1))
            #expect(ledger.longestGap <= .seconds(5))
            #expect(Double(ledger.grants) > load.callsPerSecond * 20)
        }
    }
}
