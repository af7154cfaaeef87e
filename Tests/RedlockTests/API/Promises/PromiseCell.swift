import Redlock
import RedlockTesting
import TestSupport
import Testing

/// One cell of the table in `PromiseTests`: three nodes, a client that makes calls of one kind, and a rival.
struct PromiseCell: Sendable {
    /// How a call gets its lock. Each wait, and each freeze in it, is longer than the ttl.
    enum Grant: Int, CaseIterable, Sendable {
        case atOnce, afterWait, afterFrozenNodes, afterFrozenCaller

        /// Most rows meet the freezes only in the long checks.
        static let usual = LongChecks.cases(allCases, plain: [.atOnce, .afterWait])
    }

    static let ttl = Duration.seconds(3)

    let kind: LockKind
    let fleet: TestFleet
    let client: Redlock
    let rival: Redlock
    let log: RecordedLog
    private let grant: Grant
    private let calls = Shared<[ObservedCall]>([])

    /// Runs `test` in virtual time. Each `Grant` has another order of tasks, and a row without one runs in several.
    static func run(_ kind: LockKind, _ grant: Grant? = nil, _ test: @escaping @Sendable (Self) async throws -> Void) async throws {
        try await inEachOrder(seeds: grant.map { $0.rawValue..<$0.rawValue + 1 } ?? Seed.usual) { fleet in
            let log = RecordedLog()
            let client = try Redlock(configuration: RedlockConfiguration(nodes: fleet.urls), logger: log.logger)
            let rival = try Redlock(configuration: RedlockConfiguration(nodes: fleet.urls), logger: RecordedLog().logger)
            await fleet.advance(by: .milliseconds(100))
            let cell = Self(kind: kind, fleet: fleet, client: client, rival: rival, log: log, grant: grant ?? .atOnce)
            try await test(cell)
            let calls = cell.calls.withLock { $0 }
            for call in calls { call.task.cancel() }
            for call in calls { await call.task.value }
            for redlock in [client, rival] { await redlock.shutdown(grace: .zero) }
        }
    }

    /// Begins a call, by default on `client`.
    func call(
        _ options: LeaseOptions = .extending, waiting: Duration = .seconds(60), on redlock: Redlock? = nil, drain: Duration? = nil
    ) async -> ObservedCall {
        await observe(drain: drain) { try await kind.run(on: redlock ?? client, ttl: Self.ttl, waiting: waiting, options: options, $0) }
    }

    func observe(drain: Duration? = nil, _ call: @escaping @Sendable (@escaping LockKind.Body) async throws -> Void) async -> ObservedCall {
        let call = ObservedCall(in: fleet, drain: drain, call)
        calls.withLock { $0.append(call) }
        await settle()
        return call
    }

    /// Makes a call that gets its lock in the cell's way, and returns when its body has begun.
    func hold(
        _ options: LeaseOptions = .extending, drain: Duration? = nil
    ) async throws -> (call: ObservedCall, lease: Lease, since: Duration) {
        let blocker = grant == .atOnce ? nil : try await block()
        let call = await call(options, drain: drain)
        if let blocker {
            await fleet.advance(by: .seconds(1))
            if grant == .afterFrozenNodes { await freezeNodes() }
            if grant == .afterFrozenCaller { await fleet.pause(client) }
            await fleet.advance(by: .seconds(4))
            await resumeNodes()
            if grant == .afterFrozenCaller { await fleet.resume(client) }
            await fleet.advance(by: .seconds(2))
            #expect(!call.hasBegun, "the rival has the lock")
            await blocker.release()
        }
        try await fleet.advance(until: "the body begins") { call.hasBegun || call.hasEnded }
        let grant = try #require(call.events.grant, "\(String(describing: call.error))")
        return (call, grant.lease, grant.at)
    }

    /// Lets the rival take the contested lock.
    func block() async throws -> Lease { try await rival.acquire(kind.contestedLock) }

    /// Lets everything happen that waits for no timeout. A coordinator may put requests off for 100 µs, to read replies first.
    func settle() async { await fleet.advance(by: .milliseconds(1)) }

    func freezeNodes() async { for node in 1...3 { await fleet.pause(node: node) } }
    func resumeNodes() async { for node in 1...3 { await fleet.resume(node: node) } }
    func advance(to time: Duration) async { await fleet.advance(by: time - fleet.elapsed) }

    /// Those of the kind's locks that the rival cannot get.
    func takenLocks() async throws -> [String] {
        await settle()
        var taken: [String] = []
        for name in kind.locks where try await rival.withLockIfAvailable(name, { _ in true }) == nil { taken.append(name) }
        return taken
    }

    /// Whether any node has a key of the kind's locks.
    func hasKeys() async -> Bool {
        await settle()
        for name in kind.locks where await fleet.nodes(holding: name) > 0 { return true }
        return false
    }

    /// Checks the end of a call whose lease was lost. An endless call goes on instead.
    func expectLoss(of call: ObservedCall, sourceLocation: SourceLocation = #_sourceLocation) {
        #expect(kind.isEndless ? !call.hasEnded : call.error?.code == .lost, sourceLocation: sourceLocation)
    }
}
