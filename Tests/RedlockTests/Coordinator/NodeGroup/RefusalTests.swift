import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Servers that answer, but refuse for a while.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct RefusalTests {
    enum Kind: CaseIterable { case exclusive, readerBehindWriter, writerBehindReader, several, permit, leader }

    private static func refuse(with code: String, _ isOn: Bool, in fleet: TestFleet) async {
        switch code {
        case "BUSY": await fleet.complain(isOn ? "BUSY Redis is busy running a script." : nil)
        case "ERR": await fleet.complain(isOn ? "ERR a passing error" : nil)
        case "NOPERM": await fleet.refuseScripts(isOn)
        default: await fleet.refuseWrites(with: isOn ? code : nil)
        }
    }

    private static func hold(_ kind: Kind, with redlock: Redlock) async throws -> Lease {
        if kind == .permit { return try await redlock.semaphore("r", permits: 1).acquire(ttl: .seconds(60), options: .manual).lease }
        return try await redlock.acquire("r", kind == .writerBehindReader ? .shared : .exclusive, ttl: .seconds(60), options: .manual)
    }

    private static func wait(_ kind: Kind, with redlock: Redlock, then body: @escaping @Sendable () -> Void) async throws {
        let waiting = Duration.seconds(120)
        switch kind {
        case .exclusive, .writerBehindReader: try await redlock.withLock("r", waiting: waiting) { _ in body() }
        case .readerBehindWriter: try await redlock.withLock("r", .shared, waiting: waiting) { _ in body() }
        case .several: try await redlock.withLock(["q", "r"], waiting: waiting) { _ in body() }
        case .permit: try await redlock.semaphore("r", permits: 1).withPermit(waiting: waiting) { _ in body() }
        case .leader: try await redlock.lead("r") { _ in body() }
        }
    }

    @Test(.long, arguments: ["NOREPLICAS", "OOM", "BUSY", "NOPERM"], Kind.allCases)
    func `every kind of waiter gets a released lock within three seconds after every refusal`(code: String, kind: Kind) async throws {
        try await expectGrant(to: kind, after: code)
    }

    @Test func `a waiter gets a released lock within three seconds after a refusal`() async throws {
        try await expectGrant(to: .exclusive, after: "NOREPLICAS")
    }

    /// The short refusal ends while the waiter's withdrawn entry is still valid. The long one outlasts all backoffs.
    private func expectGrant(to kind: Kind, after code: String) async throws {
        for (nodes, length) in [(3, Duration.milliseconds(1_500)), (1, .seconds(30))] {
            try await inEachOrder(nodes: nodes, seeds: 0..<1) { fleet in
                let holder = try await fleet.connectedClient()
                let waiter = try await fleet.connectedClient { $0.waitingForNodes = .seconds(120) }
                let lease = try await Self.hold(kind, with: holder)
                let isServed = Shared(false)
                let call = Task { try await Self.wait(kind, with: waiter) { isServed.withLock { $0 = true } } }
                defer { call.cancel() }
                await fleet.advance(by: .milliseconds(100))
                await Self.refuse(with: code, true, in: fleet)
                await fleet.advance(by: .seconds(1))
                #expect(!isServed.withLock { $0 })
                Task { await lease.release() }
                await fleet.advance(by: length - .seconds(1))
                await Self.refuse(with: code, false, in: fleet)
                try await fleet.advance(until: "the grant after \(length)", within: .seconds(3)) { isServed.withLock { $0 } }
            }
        }
    }

    @Test(arguments: ["NOREPLICAS", "MISCONF", "OOM", "BUSY", "NOPERM"])
    func `an idle client reports a refusal as an outage, which ends by itself`(code: String) async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: RedlockConfiguration(nodes: fleet.urls), logger: log.logger)
            await fleet.advance(by: .milliseconds(100))
            await Self.refuse(with: code, true, in: fleet)
            await fleet.advance(by: .seconds(4))
            #expect(redlock.outage?.nodes.count { $0.reason?.contains(code) == true } == 3)
            #expect(log.count("no locks can be taken") > 0)
            await Self.refuse(with: code, false, in: fleet)
            await fleet.advance(by: .seconds(3))
            #expect(redlock.outage == nil)
        }
    }

    @Test(arguments: ["OOM", "NOPERM", "ERR"], [1, 3])
    func `a burst after a refusal waits for room at the nodes`(code: String, nodes: Int) async throws {
        try await inEachOrder(nodes: nodes, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient {
                $0.waitingForNodes = .zero
                $0.connection.requestLimit = 8
            }
            await Self.refuse(with: code, true, in: fleet)
            await #expect(throws: RedlockError.self) { try await redlock.acquire("r") }
            await fleet.advance(by: .milliseconds(100))
            await Self.refuse(with: code, false, in: fleet)
            await fleet.advance(by: .seconds(5))
            try #require(redlock.outage == nil)

            for node in 1...nodes { await fleet.delay(node: node, by: .milliseconds(60)) }
            let calls = (0..<40).map { number in TimedCall(in: fleet) { try await redlock.acquire("order/\(number)") } }
            try await fleet.advance(until: "all calls have ended") { calls.count(.pending) == 0 }
            #expect(calls.count(.granted) == calls.count)
        }
    }

    /// After a renewal whose reply is lost, the node may have the old token or the new one.
    @Test func `both tokens of a lost renewal are released after a refusal`() async throws {
        try await inEachOrder(nodes: 1) { fleet in
            let redlock = try await fleet.connectedClient { $0.waitingForNodes = .seconds(60) }
            await fleet.take("r", for: .milliseconds(300))
            let call = TimedCall(in: fleet) { try await redlock.acquire("r", waiting: .seconds(60)) }
            await fleet.advance(by: .milliseconds(400))
            await fleet.delay(node: 1, by: .milliseconds(100))
            try await fleet.advance(until: "the renewal has taken the lock") { await fleet.nodes(holding: "r") == 1 }
            await fleet.breakConnections()
            // The handshake of the next connection is executed at once, and the releases follow its reply.
            await fleet.advance(by: .milliseconds(60))
            await fleet.refuseScripts()
            await fleet.advance(by: .seconds(2))
            #expect(call.outcome == .pending)
            await fleet.refuseScripts(false)
            await fleet.advance(by: .seconds(3))
            #expect(call.outcome == .granted)
        }
    }
}
