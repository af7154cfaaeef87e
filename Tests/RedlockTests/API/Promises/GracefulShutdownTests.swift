#if Services || ServiceLifecycle
import Redlock
import RedlockTesting
import ServiceLifecycle
import TestSupport
import Testing

/// The matrix of a graceful shutdown: the kind of call, where it is made, and whether it begins before or after the shutdown.
///
/// A rival has the lock until `Scene.releaseAt`, so the time at which a call ends shows whether it has waited.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct GracefulShutdownTests {
    typealias Work = @Sendable () async throws -> Void

    enum Place: CaseIterable, Sendable {
        case service, lockBody, run, childTask, unstructuredTask, nestedBody, otherClient
        /// In a task whose run has ended before the shutdown, or ends during it.
        case afterRun, acrossEndOfRun

        static let insideRun = [Place.run, .childTask, .unstructuredTask, .nestedBody, .otherClient]
    }

    enum Start: Int, CaseIterable, Sendable {
        case beforeShutdown = 1
        case afterShutdown = 3
    }

    private struct Worker: Service {
        let work: Work
        func run() async throws { try await work() }
    }

    private struct Scene: Sendable {
        static let shutdownAt = Duration.seconds(2)
        static let endOfRun = Duration.seconds(4)
        static let releaseAt = Duration.seconds(6)

        let cell: PromiseCell
        let startedAt: Duration
        private let outcome = Shared<(error: (any Error)?, at: Duration)?>(nil)

        init(_ cell: PromiseCell) {
            self.cell = cell
            startedAt = cell.fleet.elapsed
        }

        var now: Duration { cell.fleet.elapsed - startedAt }
        var error: RedlockError? { outcome.withLock { $0?.error as? RedlockError } }
        var hasReturned: Bool { outcome.withLock { $0 != nil && $0?.error == nil } }
        /// When the observed call has ended, in whole seconds.
        var endedAt: Duration? { outcome.withLock { $0.map { .seconds($0.at.components.seconds) } } }

        func sleep(until time: Duration) async throws { try await cell.fleet.clock.sleep(for: max(time - now, .zero)) }

        /// Makes the call at its time, and records how it ends.
        func observe(_ start: Start, _ call: Work) async {
            do {
                try await sleep(until: .seconds(start.rawValue))
                try await call()
                outcome.withLock { $0 = (nil, now) }
            } catch {
                outcome.withLock { $0 = (error, now) }
            }
        }

        func runJob(_ body: @escaping Work) async throws { try await cell.client.every(.seconds(3600), "job") { try await body() } }

        /// Does `work` in a service, at `place`.
        func work(at place: Place, _ work: @escaping @Sendable () async -> Void) async throws {
            switch place {
            case .service: await work()
            case .lockBody: try await cell.client.withLock("outer") { await work() }
            case .run, .otherClient: try await runJob { await work() }
            case .childTask: try await runJob { await withDiscardingTaskGroup { $0.addTask { await work() } } }
            case .unstructuredTask: try await runJob { await Task { await work() }.value }
            case .nestedBody: try await runJob { try await cell.client.withLock("outer") { await work() } }
            case .afterRun, .acrossEndOfRun:
                let task = Shared<Task<Void, Never>?>(nil)
                try await runJob {
                    task.withLock { $0 = Task { await work() } }
                    if place == .acrossEndOfRun { try await sleep(until: Self.endOfRun) }
                }
                await task.withLock { $0 }?.value
            }
        }

        /// Runs a group with the client and `service`, and returns when the shutdown has begun.
        func beginShutdown(of service: @escaping Work) async throws -> Task<Void, any Error> {
            let services: [ServiceGroupConfiguration.ServiceConfiguration] = [
                .init(service: cell.client), .init(service: Worker(work: service), successTerminationBehavior: .ignore),
            ]
            let group = ServiceGroup(configuration: .init(services: services, logger: cell.log.logger))
            let running = Task { try await group.run() }
            try await sleep(until: Self.shutdownAt)
            await group.triggerGracefulShutdown()
            return running
        }

        /// Makes a call of the cell's kind at `place`, and returns when the group has ended.
        func play(_ place: Place, _ start: Start) async throws {
            await cell.fleet.take(cell.kind.contestedLock)
            let client = place == .otherClient ? cell.rival : cell.client
            let running = try await beginShutdown {
                try await work(at: place) {
                    await observe(start) {
                        try await cell.kind.run(on: client, ttl: .seconds(30), waiting: .seconds(60), options: .extending) { _ in }
                    }
                }
            }
            try await sleep(until: Self.releaseAt)
            await cell.fleet.free(cell.kind.contestedLock)
            try await running.value
        }
    }

    private static func inEachStart(of kind: LockKind, _ test: @escaping @Sendable (Scene, Start) async throws -> Void) async throws {
        for start in Start.allCases {
            // A `Grant` only chooses the order of tasks here.
            try await PromiseCell.run(kind, start == .beforeShutdown ? .atOnce : .afterWait) { try await test(Scene($0), start) }
        }
    }

    @Test(arguments: LockKind.limited, Place.insideRun)
    func `inside a run, a call waits as it has asked`(kind: LockKind, place: Place) async throws {
        try await Self.inEachStart(of: kind) { scene, start in
            try await scene.play(place, start)
            #expect(scene.hasReturned, "\(start): \(String(describing: scene.error))")
            #expect(try #require(scene.endedAt) >= Scene.releaseAt, "\(start)")
        }
    }

    @Test(arguments: LockKind.limited, [Place.service, .lockBody, .afterRun, .acrossEndOfRun])
    func `outside a run, a call gives up, and names the shutdown`(kind: LockKind, place: Place) async throws {
        try await Self.inEachStart(of: kind) { scene, start in
            try await scene.play(place, start)
            let hasWaited = start == .beforeShutdown || place == .acrossEndOfRun
            let error = try #require(scene.error, "\(start)")
            #expect(error.code == (hasWaited || kind == .permit ? .cancelled : .contended), "\(start)")
            #expect(error.message.hasSuffix("because the service is shutting down; to wait, set waitsThroughShutdown"), "\(start)")
            let endsAt = place == .acrossEndOfRun ? Scene.endOfRun : max(Scene.shutdownAt, .seconds(start.rawValue))
            #expect(scene.endedAt == endsAt, "\(start)")
        }
    }

    @Test(arguments: [LockKind.leader, .job], [Place.service, .run, .childTask])
    func `lead and every end at the shutdown, even inside a run`(kind: LockKind, place: Place) async throws {
        try await Self.inEachStart(of: kind) { scene, start in
            try await scene.play(place, start)
            #expect(scene.hasReturned && scene.endedAt == max(Scene.shutdownAt, .seconds(start.rawValue)), "\(start)")
        }
    }

    @Test(arguments: LockKind.limited)
    func `inside a run, a call still ends with its waiting time, and with its cancellation`(kind: LockKind) async throws {
        try await Self.inEachStart(of: kind) { scene, start in
            await scene.cell.fleet.take(kind.contestedLock)
            let running = try await scene.beginShutdown {
                try await scene.runJob {
                    let call = { @Sendable (waiting: Duration) in
                        try await kind.run(on: scene.cell.client, ttl: .seconds(30), waiting: waiting, options: .extending) { _ in }
                    }
                    await scene.observe(start) { try await call(.seconds(2)) }
                    #expect(scene.error?.code == .contended && scene.error?.message.hasSuffix("try again later") == true)
                    #expect(scene.endedAt == .seconds(start.rawValue + 2))
                    await scene.observe(start) { try await call(.seconds(60)) }
                }
            }
            try await scene.sleep(until: Scene.releaseAt)
            running.cancel()
            _ = await running.result
            #expect([.cancelled, .shutDown].contains(scene.error?.code) && scene.endedAt == Scene.releaseAt)
        }
    }

    @Test(arguments: LockKind.limited)
    func `inside a run, a call outlasts an outage`(kind: LockKind) async throws {
        try await Self.inEachStart(of: kind) { scene, start in
            let options = LeaseOptions(extendsItself: true, waitingForNodes: .seconds(60))
            let running = try await scene.beginShutdown {
                try await scene.runJob {
                    await scene.cell.freezeNodes()
                    await scene.observe(start) {
                        try await kind.run(on: scene.cell.client, ttl: .seconds(30), waiting: .zero, options: options) { _ in }
                    }
                }
            }
            try await scene.sleep(until: Scene.releaseAt)
            await scene.cell.resumeNodes()
            try await running.value
            #expect(scene.hasReturned, "\(start): \(String(describing: scene.error))")
        }
    }

    @Test(arguments: [Place.run, .service])
    func `only inside a run does a watch of the leader go on`(place: Place) async throws {
        try await Self.inEachStart(of: .leader) { scene, start in
            let leader = Shared<Leader?>(nil)
            let running = try await scene.beginShutdown {
                try await scene.work(at: place) {
                    await scene.observe(start) {
                        for await case let found? in scene.cell.client.leader(of: "z") { return leader.withLock { $0 = found } }
                    }
                }
            }
            try await scene.sleep(until: Scene.releaseAt)
            let lease = try await scene.cell.block()
            try await running.value
            #expect(leader.withLock { $0?.fencingToken } == (place == .run ? lease.fencingToken : nil))
            await lease.release()
        }
    }

    /// Runs a job whose body ends at `endOfBody`, from when on the nodes refuse writes, and returns when the shutdown has begun.
    private func completeRunInVain(in scene: Scene, at endOfBody: Duration) async throws -> Task<Void, any Error> {
        try await scene.beginShutdown {
            await scene.observe(.beforeShutdown) {
                // With this ttl, the process has given up the lock of an early run before the shutdown begins.
                try await scene.cell.client.every(.seconds(3600), "job", ttl: .milliseconds(500)) {
                    try await scene.sleep(until: endOfBody)
                    await scene.cell.fleet.refuseWrites(with: "MISCONF")
                }
            }
        }
    }

    @Test(arguments: [Duration.zero, .seconds(4)], [1, 3, 60])
    func `a completed run gets a few seconds of the shutdown to be stored`(endOfBody: Duration, secondsOfRefusal: Int) async throws {
        try await PromiseCell.run(.job) { cell in
            let scene = Scene(cell)
            let running = try await completeRunInVain(in: scene, at: endOfBody)
            let storingFrom = max(endOfBody, Scene.shutdownAt)
            try await scene.sleep(until: storingFrom + .seconds(secondsOfRefusal))
            await cell.fleet.refuseWrites(with: nil)
            try await running.value
            #expect(try #require(scene.endedAt) <= storingFrom + .seconds(6))

            let repetitions = Shared(0)
            let next = Task { try await cell.rival.every(.seconds(3600), "job") { repetitions.withLock { $0 += 1 } } }
            await cell.fleet.advance(by: .seconds(30))
            next.cancel()
            try await next.value
            #expect(repetitions.withLock { $0 } == (secondsOfRefusal < 5 ? 0 : 1))
        }
    }

    @Test func `cancellation ends the tries to store a completed run`() async throws {
        try await PromiseCell.run(.job) { cell in
            let scene = Scene(cell)
            let running = try await completeRunInVain(in: scene, at: Scene.endOfRun)
            try await scene.sleep(until: Scene.releaseAt)
            running.cancel()
            _ = await running.result
            #expect(scene.endedAt == Scene.releaseAt)
        }
    }
}
#endif
