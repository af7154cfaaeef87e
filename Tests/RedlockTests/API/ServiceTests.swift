#if Services || ServiceLifecycle
import Logging
import Redlock
import RedlockTesting
import ServiceLifecycle
import TestSupport
import Testing

@Suite("Redlock in a ServiceGroup", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct ServiceTests {
    @Test("The group ends the client, and what it held is free at once")
    func gracefulShutdown() async throws {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let group = ServiceGroup(services: [redlock], logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
            let running = Task { try await group.run() }
            let (isHeld, held) = AsyncStream<Void>.makeStream()
            let work = Task {
                try await redlock.withLock("job", ttl: .seconds(30)) { _ in
                    held.finish()
                    try await fleet.clock.sleep(for: .seconds(60))
                }
            }
            for await _ in isHeld {}
            await fleet.settle()
            await group.triggerGracefulShutdown()
            try await running.value
            let error = await #expect(throws: RedlockError.self) { try await work.value }
            #expect(error?.code == .shutDown)
            #expect(fleet.nodesRightNow(holding: "job") == 0)
            let refusal = await #expect(throws: RedlockError.self) {
                try await redlock.tryAcquire("job", ttl: .seconds(1), options: .manual)
            }
            #expect(refusal?.code == .shutDown)
        }
    }

    private struct Worker: Service {
        let work: @Sendable () async throws -> Void
        func run() async throws { try await work() }
    }

    private struct NotSaved: Error {}

    @Test("When the group shuts down, calls that wait end at once, bodies may finish, and errors of leaders are not lost")
    func waiting() async throws {
        try await inEachOrder { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            let semaphore = redlock.semaphore("reports", permits: 2)
            let held = try await redlock.acquire("held", ttl: .seconds(60), options: .manual)
            for slot in 0..<2 { await fleet.take("reports#\(slot)") }
            let (entered, enter) = AsyncStream<Void>.makeStream()
            let wait = Duration.seconds(3600)
            let workers = [
                Worker {
                    let error = await #expect(throws: RedlockError.self) {
                        try await redlock.withLock("held", ttl: .seconds(60), waiting: wait) { _ in }
                    }
                    #expect(error?.code == .cancelled && error?.message.contains("shutting down") == true)
                },
                Worker {
                    let error = await #expect(throws: RedlockError.self) {
                        try await semaphore.acquire(ttl: .seconds(60), waiting: wait, options: .manual)
                    }
                    #expect(error?.code == .cancelled)
                },
                Worker { try await redlock.lead("held", ttl: .seconds(60)) { _ in } },
                // A leader's work has no end.
                Worker { try await redlock.lead("scheduler") { _ in try await fleet.clock.sleep(for: .seconds(3600)) } },
                Worker {
                    try await redlock.lead("journal") { _ in
                        enter.yield()
                        try? await fleet.clock.sleep(for: .seconds(3600))
                        throw NotSaved()
                    }
                },
                Worker {
                    let value = try await redlock.withLock("job", ttl: .seconds(60)) { _ in
                        enter.yield()
                        try await ServiceLifecycle.gracefulShutdown()
                        return 42
                    }
                    #expect(value == 42)
                },
            ]
            let group = ServiceGroup(
                configuration: .init(
                    services: workers.map { .init(service: $0, successTerminationBehavior: .ignore) },
                    logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })))
            let running = Task { try await group.run() }
            for await _ in entered.prefix(2) {}
            await fleet.settle()
            await group.triggerGracefulShutdown()
            try await running.value
            #expect(fleet.elapsed < .seconds(1))
            #expect(log.count("NotSaved") == 1 && log.count("ended with an error") == 1)
            await held.release()
            await redlock.shutdown()
        }
    }

    @Test("One version of a service replaces another, and no request is refused for that reason")
    func deployment() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            var configuration = fleet.configuration
            configuration.waitsThroughShutdown = true
            configuration.waiting = .seconds(50)
            let old = try Redlock(configuration: configuration)
            let new = try Redlock(configuration: configuration)
            let holders = try await old.acquire((0..<8).map { "order/\($0)" } + ["desk#0"])
            let (asked, ask) = AsyncStream<Void>.makeStream()
            @Sendable func serve(_ redlock: Redlock, _ requests: Int) async throws {
                try await withThrowingTaskGroup { group in
                    group.addTask { try await redlock.semaphore("desk", permits: 1).withPermit {} }
                    for request in 0..<requests {
                        group.addTask {
                            ask.yield()
                            try await redlock.withLock("order/\(request % 8)") {}
                        }
                    }
                    try await group.waitForAll()
                }
            }
            let group = ServiceGroup(
                configuration: .init(
                    services: [
                        .init(service: old), .init(service: Worker { try await serve(old, 400) }, successTerminationBehavior: .ignore),
                    ],
                    logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })))
            let running = Task { try await group.run() }
            async let others: Void = serve(new, 80)
            var count = 0
            for await _ in asked {
                count += 1
                if count == 480 { break }
            }
            await fleet.settle()
            await group.triggerGracefulShutdown()
            await holders.release()
            try await running.value
            try await others
            #expect(old.statistics.granted >= 410 && new.statistics.granted >= 81)
            await new.shutdown()
        }
    }

    @Test("Free locks are granted, even if the shutdown begins before the nodes have answered", arguments: [1, 2])
    func freeLock(count: Int) async throws {
        try await inEachOrder { fleet in
            var configuration = fleet.configuration
            if count == 2 { configuration.waitingForNodes = .seconds(30) }
            let redlock = try Redlock(configuration: configuration)
            try await redlock.withLock("job") {}
            for node in 1...3 { await fleet.delay(node: node, by: .seconds(1)) }
            let before = await fleet.commands()
            let worker = Worker {
                let value = count == 1 ? try await redlock.withLock("job") { 42 } : try await redlock.withLock(["a", "b"]) { _ in 42 }
                #expect(value == 42)
            }
            let group = ServiceGroup(
                configuration: .init(
                    services: [.init(service: worker, successTerminationBehavior: .ignore)],
                    logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })))
            let running = Task { try await group.run() }
            #expect(await fleet.commands() > before, "the worker has asked")
            await group.triggerGracefulShutdown()
            try await running.value
            await redlock.shutdown()
        }
    }
}
#endif
