import Logging
import NIOCore
import NIOPosix
import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// What becomes of locks when a service ends its client.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct ShutdownTests {
    @Test func `holders are told to stop, and the next holder comes long before their ttl ends`() async throws {
        try await withVirtualClient { fleet, next in
            try await withClient(of: fleet, { $0.lanes = 4 }) { redlock in
                let (ends, end) = AsyncStream.makeStream(of: Duration.self)
                let holders = (0..<8).map { number in
                    Task {
                        try await redlock.withLock("r\(number)", ttl: .seconds(20)) { lease in
                            end.yield(fleet.end(of: lease))
                            try await fleet.clock.sleep(for: .seconds(600))
                        }
                    }
                }
                var earliest = Duration.seconds(600)
                var iterator = ends.makeAsyncIterator()
                for _ in holders { if let end = await iterator.next() { earliest = min(earliest, end) } }
                let waiters = holders.indices.map { number in
                    Task { try await next.acquire("r\(number)", ttl: .seconds(20), waiting: .seconds(60), options: .manual) }
                }
                await fleet.settle()
                await redlock.shutdown()
                for waiter in waiters {
                    let lease = try await waiter.value
                    #expect(fleet.elapsed < min(earliest, .seconds(1)), "it had to wait for the end of a ttl")
                    await lease.release()
                }
                for holder in holders {
                    let error = await #expect(throws: RedlockError.self) { try await holder.value }
                    #expect(error?.code == .shutDown)
                }
            }
        }
    }

    @Test func `an extension under way is not accepted after the holder was told`() async throws {
        try await withVirtualClient { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(20), options: .manual)
            for node in 1...2 { await fleet.pause(node: node) }
            let before = await fleet.commands()
            let extending = Task { try await lease.extend(to: .seconds(60)) }
            #expect(await fleet.commands() > before, "the third node has extended")
            let shutdown = Task { await redlock.shutdown() }
            #expect(await lease.waitForLoss() == .shutDown)
            let end = fleet.end(of: lease)
            for node in 1...2 { await fleet.resume(node: node) }
            let error = await #expect(throws: RedlockError.self) { try await extending.value }
            #expect(error?.code == .shutDown)
            #expect(fleet.end(of: lease) <= end)
            await lease.release()
            await shutdown.value
        }
    }

    @Test func `a lease keeps its client, so it can be extended and released`() async throws {
        try await inEachOrder { fleet in
            let lease = try await Redlock(configuration: fleet.configuration).acquire("r", ttl: .seconds(60), options: .manual)
            try await lease.extend()
            await lease.release()
            #expect(try #require(fleet.nodesRightNow(holding: "r")) < 2)
        }
    }

    @Test func `if the event loop ends before the client, everybody gets an answer`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let redlock = try Redlock(configuration: fleet.configuration, eventLoopGroup: group)
        let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
        let waiter = Task { try await redlock.acquire("r", waiting: .seconds(600)) }
        try await group.shutdownGracefully()
        #expect(await #expect(throws: RedlockError.self) { try await waiter.value }?.code == .shutDown)
        #expect(await #expect(throws: RedlockError.self) { try await redlock.acquire("s") }?.code == .shutDown)
        #expect(await lease.waitForLoss() == .shutDown)
        await lease.release()
        await redlock.shutdown()
    }

    @Test func `if the client ends before its event loop, no call uses the loop afterwards`() async throws {
        let exit = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
            try await ShutdownTests.shutDownAmidCalls()
        }
        let errors = String(decoding: exit.standardErrorContent, as: UTF8.self)
        #expect(!errors.contains("EventLoop"), "\(errors)")
    }

    /// Shuts down a client and then its event loop, while calls of each kind sleep or wait.
    private static func shutDownAmidCalls() async throws {
        let fleet = try await TestFleet(nodes: 1)
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let log = RecordedLog()
        let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger, eventLoopGroup: group)
        for name in ["taken", "pool#0"] { await fleet.take(name) }
        let long = Duration.seconds(600)
        let calls: [@Sendable () async throws -> Void] = [
            { try await redlock.every(long, "report") { _ in } },
            { try await redlock.lead("taken") { _ in } },
            { try await redlock.lead("free") { _ in log.logger.info("elected") } },
            { for await _ in redlock.leader(of: "taken") { log.logger.info("observed") } },
            { _ = try await redlock.acquire("taken", waiting: long) },
            { _ = try await redlock.acquire(["taken", "untaken"], waiting: long) },
            { _ = try await redlock.semaphore("pool", permits: 1).acquire(waiting: long) },
        ]
        let tasks = calls.map { call in Task { try await call() } }
        for text in ["a job has completed", "observed"] { try await eventually(text) { log.count(text) > 0 } }
        try await eventually("a second term") { log.count("elected") > 1 }
        await redlock.shutdown()
        try await group.shutdownGracefully()
        for task in tasks { _ = await task.result }
        // A call that begins only now must end, too.
        for call in calls { try? await call() }
        withExtendedLifetime(fleet) {}
    }

    private final class Flag: Sendable { let isSet = Atomic(false) }

    @Test func `a holder has its grace to end, and all have it at the same time`() async throws {
        try await withVirtualClient({ $0.lanes = 4 }) { fleet, redlock in
            let (told, tell) = AsyncStream.makeStream(of: Void.self)
            let mayEnd = Flag()
            let holders = (0..<16).map { number in
                Task {
                    try await redlock.withLock("r\(number)", ttl: .seconds(60)) { lease in
                        do { try await fleet.clock.sleep(for: .seconds(600)) } catch { tell.yield() }
                        // No holder ends before all were notified. Shutting the coordinators down one by one would wait
                        // for that forever.
                        await Task { while !mayEnd.isSet.load(ordering: .relaxed) { try? await fleet.clock.sleep(for: .milliseconds(10)) } }
                            .value
                        #expect(lease.isValid, "a lease ended before its holder")
                    }
                }
            }
            try await fleet.advance(until: "all hold") { await fleet.nodes(holding: "r15") >= 2 && redlock.statistics.granted == 16 }
            let shutdown = Task { await redlock.shutdown(grace: .seconds(600)) }
            var count = 0
            for await _ in told {
                count += 1
                if count == holders.count { break }
            }
            let refused = await #expect(throws: RedlockError.self) { try await redlock.acquire("new", ttl: .seconds(10), options: .manual) }
            #expect(refused?.code == .shutDown)
            mayEnd.isSet.store(true, ordering: .relaxed)
            for holder in holders { #expect(await #expect(throws: RedlockError.self) { try await holder.value }?.code == .shutDown) }
            await shutdown.value
            for number in holders.indices { #expect(fleet.nodesRightNow(holding: "r\(number)") == 0) }
        }
    }

    @Test func `a holder that does not end keeps its lock until its validity ends, and those who wait end at once`() async throws {
        try await withVirtualClient { fleet, redlock in
            let options = LeaseOptions(extendsItself: false, safetyMargin: .seconds(5))
            let lease = try await redlock.acquire("r", ttl: .seconds(60), options: options)
            // Both properties read the real clock, which goes on between the calls.
            let endBefore = lease.validUntil
            let stop = lease.mustStopBy
            #expect(endBefore - stop <= .seconds(5) && lease.validUntil - stop >= .seconds(5))
            let waiter = Task { try await redlock.acquire("r", ttl: .seconds(30), waiting: .seconds(600), options: .manual) }
            let patient = Task { await redlock.shutdown(grace: .seconds(600)) }
            #expect(await lease.waitForLoss() == .shutDown)
            #expect(await #expect(throws: RedlockError.self) { try await waiter.value }?.code == .shutDown)
            // Of several shutdowns, the shortest grace counts.
            await redlock.shutdown(grace: .milliseconds(100))
            await patient.value
            #expect(fleet.elapsed >= .milliseconds(100) && fleet.elapsed < .seconds(6))
            #expect(lease.isValid, "it waited for the end of the lease")
            #expect(await fleet.nodes(holding: "r") == 3)
        }
    }
}
