import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// Errors, `outage` and the log say what is true of the nodes, also if these are silent or refuse writes.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct NodeHealthTests {
    private static let outOfMemory = "OOM command not allowed when used memory > 'maxmemory'."

    /// The seed shuffles the messages on different connections, so the votes split.
    @Test(arguments: 1...12, [Duration.zero, .seconds(3)])
    func `of clients that ask at once while a node is silent, exactly one gets the lock`(seed: Int, silentFor: Duration) async throws {
        try await TestFleet.inVirtualTime(nodes: 3, seed: seed) { fleet in
            var clients: [Redlock] = []
            for _ in 0..<4 { clients.append(try await fleet.connectedClient()) }
            await fleet.pause(node: 3)
            await fleet.advance(by: silentFor)
            let calls = clients.map { client in TimedCall(in: fleet) { try await client.tryAcquire("job") } }
            await fleet.advance(by: .seconds(2))
            #expect(calls.count(.granted) == 1 && calls.count(.refused) == 3)
            #expect(calls.longest < (silentFor == .zero ? .seconds(1) : .milliseconds(100)))
        }
    }

    @Test func `an idle client reports two silent nodes within three seconds, and its calls then fail at once`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient { $0.waitingForNodes = .zero }
            for node in 2...3 { await fleet.pause(node: node) }
            await fleet.advance(by: .seconds(3))
            #expect(redlock.outage?.nodes.map { $0.reason?.contains("does not respond") } == [nil, true, true])
            await fleet.advance(by: .seconds(1))
            for _ in 0..<20 {
                let call = TimedCall(in: fleet) { try await redlock.acquire("r") }
                await fleet.advance(by: .milliseconds(700))
                #expect(call.outcome == .failed(.unreachable) && call.duration < .milliseconds(10))
                #expect(redlock.outage != nil)
            }
            await fleet.resume(node: 2)
            await fleet.advance(by: .seconds(3))
            #expect(redlock.outage == nil)
        }
    }

    @Test(arguments: [true, false]) func `outage is set when a call throws unreachable`(nodesAreSilent: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3, skipsIdleTime: true) { fleet in
            let redlock = try await fleet.connectedClient()
            if nodesAreSilent { for node in 2...3 { await fleet.pause(node: node) } } else { await fleet.complain(Self.outOfMemory) }
            let error = await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("r") }
            #expect(error?.code == .unreachable && redlock.outage?.code == .unreachable)
        }
    }

    @Test func `outage follows nodes that are out of memory without any call`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient()
            await fleet.complain(Self.outOfMemory)
            await fleet.advance(by: .seconds(3))
            #expect(redlock.outage?.nodes.count { $0.reason?.contains("out of memory") == true } == 3)
            await fleet.complain(nil)
            await fleet.advance(by: .seconds(3))
            #expect(redlock.outage == nil)
        }
    }

    @Test func `the log names a silent node, and a further failure while a node is quarantined`() async throws {
        try await TestFleet.inVirtualTime(nodes: 5) { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: RedlockConfiguration(nodes: fleet.urls), logger: log.logger)
            await fleet.advance(by: .seconds(2))
            await fleet.kill(node: 1)
            try await fleet.restart(node: 1)
            await fleet.advance(by: .seconds(5))
            await fleet.pause(node: 2)
            await fleet.advance(by: .seconds(4))
            #expect(log.count("no further server may fail") > 0)
            #expect(log.lines.count { $0.contains("\(fleet.urls[1]) does not respond") } == 1)
            await redlock.shutdown()
        }
    }

    @Test(arguments: 0..<5) func `an outage that is over fails nobody who waited through it`(seed: Int) async throws {
        try await TestFleet.inVirtualTime(nodes: 3, seed: seed) { fleet in
            let redlock = try await fleet.connectedClient { $0.waitingForNodes = .seconds(3) }
            await fleet.take("r", for: .seconds(2))
            let calls = (0..<60).map { _ in
                TimedCall(in: fleet) {
                    let lease = try await redlock.acquire("r", waiting: .seconds(600))
                    try await fleet.clock.sleep(for: .milliseconds(100))
                    await lease.release()
                    return lease
                }
            }
            await fleet.advance(by: .milliseconds(100))
            for node in 2...3 { await fleet.pause(node: node) }
            await fleet.advance(by: .milliseconds(2_500))
            for node in 2...3 { await fleet.resume(node: node) }
            await fleet.advance(by: .seconds(12))
            #expect(calls.count(.granted) == 60)
        }
    }

    enum Failure: CaseIterable { case dead, silent, outOfMemory }

    @Test(arguments: Failure.allCases, [nil, Duration.seconds(1)])
    func `an outage is reported to every waiting call`(failure: Failure, waitingForNodes: Duration?) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient { $0.waitingForNodes = waitingForNodes }
            await fleet.take("r")
            let calls = (0..<20).map { index in
                // Calls further back in the queue give up first.
                let waiting = waitingForNodes == nil ? Duration.milliseconds(6_000 - 100 * index) : .seconds(3_600)
                return TimedCall(in: fleet) { try await redlock.acquire("r", waiting: waiting) }
            }
            await fleet.advance(by: .seconds(1))
            switch failure {
            case .dead: for node in 2...3 { await fleet.kill(node: node) }
            case .silent: for node in 2...3 { await fleet.pause(node: node) }
            case .outOfMemory: await fleet.complain(Self.outOfMemory)
            }
            await fleet.advance(by: .seconds(6))
            #expect(calls.count(.failed(.unreachable)) == 20)
        }
    }
}
