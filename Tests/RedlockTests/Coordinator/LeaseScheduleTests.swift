import Logging
import NIOCore
import NIOEmbedded
import NIOSSL
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import Redlock

/// The order in which a coordinator's leases act, tested without a network.
@Suite(.takesTurns) struct LeaseScheduleTests {
    private let coordinator: QuorumCoordinator
    private let now = Instant(nanoseconds: 1_000_000_000)
    private var leases = LeaseSchedule(startingAt: Instant(nanoseconds: 0))

    init() throws {
        var configuration = RedlockConfiguration(nodes: ["redis://a", "redis://b", "redis://c"])
        configuration.fencing = false
        coordinator = try QuorumCoordinator(
            ValidatedConfiguration(configuration), on: CoordinatorThread().eventLoop, in: .real, logger: LogQueue(Logger(label: "test")))
    }

    private mutating func insert(_ name: String = "r", _ mode: LockMode = .exclusive) throws -> LeaseRecord {
        let request = LockRequest(
            resource: name, key: LockKey(name), mode: mode, ttl: .seconds(10), waiting: .seconds(10), options: .manual)
        let parameters = try coordinator.configuration.leaseParameters(request, startedAt: now, giveUpAt: now + .seconds(10))
        let record = LeaseRecord(
            request, coordinator: coordinator, parameters: parameters, startedAt: now, firstAttemptBy: now + .seconds(10))
        leases.insert(record)
        return record
    }

    /// - Returns: how many want the lock, if the lease has just joined them.
    @discardableResult
    private mutating func tell(_ record: LeaseRecord, _ event: LeaseEvent, after delay: Nanoseconds = .zero) -> Int? {
        var effects: [LeaseEffect] = []
        record.loopState.apply(event, at: now + delay, availability: .everyone, into: &effects)
        return leases.settle(record)
    }

    private mutating func grant(_ record: LeaseRecord) throws {
        let round = try #require(record.loopState.status.openRound)
        for node in 0..<2 { tell(record, .voted(NodeID(node), .granted(), round)) }
        #expect(record.loopState.status.isHeld)
    }

    @Test mutating func `an event that another one causes follows it, and finds that nothing which leases want was left behind`() throws {
        let loop = EmbeddedEventLoop()
        let environment = ClientEnvironment(now: { Instant(nanoseconds: 1) }, wallClock: { 1 }, entropy: { _ in }, transport: NoTransport())
        let coordinator = try QuorumCoordinator(coordinator.configuration, on: loop, in: environment, logger: coordinator.logger)
        let record = LeaseRecord(
            LockRequest(resource: "r", key: LockKey("r"), ttl: .seconds(10), waiting: .seconds(10), options: .manual),
            coordinator: coordinator,
            parameters: try insert().loopState.machine.parameters, startedAt: now, firstAttemptBy: now + .seconds(10))
        coordinator.connect()
        loop.run()
        var wasWritten = false
        coordinator.enter { [now] state in
            state.tick { state in
                state.leases.insert(record)
                state.step(record, .queuedLocally(seed: 1), at: now)
                // As from a connection that fails while it is written to.
                coordinator.enter { wasWritten = !record.loopState.status.isQueuedLocally && $0.nodeGroup.batch.isEmpty }
            }
        }
        #expect(wasWritten, "it was called up")
    }

    /// A transport that never connects.
    private struct NoTransport: NodeTransport {
        func connect(
            _ connection: NodeConnection, to endpoint: NodeEndpoint, tls: NIOSSLContext?, within timeout: Nanoseconds,
            on eventLoop: any EventLoop
        ) {}
    }

    private func token(_ number: UInt64) -> LockToken { LockToken(high: 0, low: number) }

    @Test mutating func `only the head of the local queue enqueues at the nodes, and the next lease follows when the head has the lock`()
        throws
    {
        let first = try insert()
        let second = try insert()
        let third = try insert()
        #expect(
            tell(first, .queuedLocally(seed: 1)) == 1 && tell(second, .queuedLocally(seed: 2)) == 2
                && tell(third, .queuedLocally(seed: 3)) == 3)
        #expect(leases.waitQueues.head(of: first.key) === first)
        #expect(leases.nextUnblocked() === first && leases.nextUnblocked() == nil)

        tell(first, .promotedToHead(fresh: token(1)))
        tell(second, .cancelled)
        #expect(leases.nextUnblocked() == nil, "nobody has to wait for whoever has given up")
        try grant(first)
        #expect(leases.nextUnblocked() === third && leases.waitQueues.head(of: first.key) === third)
        tell(third, .cancelled)
        #expect(leases.waitQueues.isEmpty)
    }

    @Test mutating func `queued readers are promoted together, up to the next writer`() throws {
        let first = try insert()
        let readers = [try insert("r", .shared), try insert("r", .shared)]
        let writer = try insert()
        for record in [first] + readers + [writer] { tell(record, .queuedLocally(seed: 1)) }
        _ = leases.nextUnblocked()
        tell(first, .promotedToHead(fresh: token(1)))
        try grant(first)
        #expect(leases.nextUnblocked() === readers[0] && leases.nextUnblocked() === readers[1] && leases.nextUnblocked() == nil)
        #expect(leases.waitQueues.head(of: first.key) === readers[1])
    }

    private mutating func takeUnblocked() -> [ObjectIdentifier] {
        var records: [ObjectIdentifier] = []
        while let record = leases.nextUnblocked() { records.append(ObjectIdentifier(record)) }
        return records
    }

    /// Lets calls arrive, and begins the attempts of those whose turn it is.
    private mutating func arrive(_ modes: [LockMode]) throws -> (records: [LeaseRecord], turns: [LocalWaitQueue.Turn]) {
        var records: [LeaseRecord] = []
        var turns: [LocalWaitQueue.Turn] = []
        for mode in modes {
            let record = try insert("r", mode)
            records.append(record)
            turns.append(leases.waitQueues.join(record))
            if turns.last == .attempt { tell(record, .started(token: token(UInt64(records.count)), seed: 1)) }
        }
        return (records, turns)
    }

    private mutating func answer(_ record: LeaseRecord, with vote: Vote) throws {
        let round = try #require(record.loopState.status.openRound)
        for node in 0..<2 { tell(record, .voted(NodeID(node), vote, round)) }
    }

    @Test mutating func `calls are held back until the first has its answer, and then queue behind it`() throws {
        let (records, turns) = try arrive([.exclusive, .shared, .exclusive])
        #expect(turns == [.attempt, .holdBack, .holdBack])
        #expect(!leases.waitQueues.hasWaiters)
        try answer(records[0], with: .refused)
        #expect(takeUnblocked() == [records[1], records[2], records[0]].map(ObjectIdentifier.init))
        #expect(leases.waitQueues.turn(of: records[1]) == .queue && leases.waitQueues.hasWaiters)
        for record in records { tell(record, .cancelled) }
        #expect(leases.waitQueues.isEmpty && !leases.waitQueues.hasWaiters)
    }

    @Test mutating func `readers attempt together until a writer arrives`() throws {
        let (readers, turns) = try arrive([.shared, .shared])
        #expect(turns == [.attempt, .attempt])
        try grant(readers[0])
        #expect(try arrive([.shared, .exclusive, .shared]).turns == [.attempt, .holdBack, .holdBack])
    }

    @Test mutating func `a reader that is refused first does not overtake an earlier one`() throws {
        let (readers, _) = try arrive([.shared, .shared])
        try answer(readers[1], with: .refused)
        #expect(takeUnblocked().isEmpty)
        try answer(readers[0], with: .refused)
        #expect(takeUnblocked() == [ObjectIdentifier(readers[0])])
    }

    @Test mutating func `a reader that has retried alone joins again at the end, and only once`() throws {
        let (records, _) = try arrive([.shared, .shared, .exclusive])
        let (first, reader, writer) = (records[0], records[1], records[2])
        try answer(first, with: .refused)
        try answer(reader, with: .failed)
        tell(reader, .woke(fresh: token(9)), after: .seconds(5))
        try answer(reader, with: .refused)
        #expect(reader.loopState.status.isQueuedLocally)
        let last = try arrive([.exclusive]).records[0]
        for (leaving, next) in [(first, writer), (writer, reader), (reader, last)] {
            tell(leaving, .cancelled)
            #expect(leases.waitQueues.head(of: first.key) === next)
        }
    }

    @Test mutating func `all calls attempt on their own if the first finds no quorum`() throws {
        let (records, _) = try arrive([.exclusive, .exclusive, .exclusive])
        try answer(records[0], with: .failed)
        #expect(takeUnblocked() == records[1...].map(ObjectIdentifier.init))
        #expect(leases.waitQueues.isEmpty)
        #expect(leases.waitQueues.turn(of: records[2]) == .attempt)
    }

    @Test mutating func `postponed attempts begin in order, without those that were dropped`() throws {
        let records = [try insert("a"), try insert("b"), try insert("c")]
        for record in records { leases.postpone(record) }
        leases.postponed.remove(records[1])
        #expect(leases.postponed.popFirst() === records[0] && leases.postponed.popFirst() === records[2])
        #expect(leases.postponed.popFirst() == nil && leases.postponed.isEmpty)
    }

    @Test mutating func `a lease stays until the nodes have deleted its keys`() throws {
        let record = try insert()
        let id = try #require(record.loopState.id)
        tell(record, .started(token: token(1), seed: 1))
        try grant(record)
        record.loopState.releases = [
            PendingRelease(
                token: token(1), number: RoundID(9), to: .all(3), confirmedBy: now + .seconds(1), until: now + .seconds(10),
                quorum: Quorum(nodes: 3))
        ]
        tell(record, .releaseRequested)
        #expect(leases.openCount == 0 && leases[id] === record)
        #expect(!leases.haveBeenReleased(at: .all(3)) && leases.haveBeenReleased(at: .empty))
        for node in 0..<3 { _ = record.loopState.recordReleaseReply(at: 0, from: NodeID(node), rejectedAt: nil, reportsLoss: false) }
        leases.reschedule(record)
        #expect(leases[id] == nil)
    }

    @Test mutating func `a lease is due when its machine wants to be woken, and not before`() throws {
        let record = try insert()
        tell(record, .started(token: token(1), seed: 1))
        let wakeAt = try #require(record.loopState.status.wakeAt)
        #expect(leases.takeDue(at: wakeAt - .milliseconds(1)).isEmpty)
        #expect(leases.takeDue(at: wakeAt + .milliseconds(3)) == [try #require(record.loopState.id)])
    }
}
