import Logging
import Redlock
import RedlockTesting
import TestSupport
import Testing

#if Services || ServiceLifecycle
import ServiceLifecycle
#endif

/// Candidates stop with their service, and observers report only what a quorum of voting nodes says.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct LeadershipAnswerTests {
    @Test func `an observer does not wait for a silent node`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient { $0.holderName = "web-1" }
            await fleet.pause(node: 1)
            let seen = Shared<[String]>([])
            let observer = Task {
                for await leader in redlock.leader(of: "scheduler", every: .milliseconds(10)) {
                    seen.withLock { $0.append(leader?.name ?? "nobody") }
                }
            }
            await fleet.advance(by: .milliseconds(15))
            let lease = try await redlock.acquire("scheduler")
            await fleet.advance(by: .milliseconds(15))
            await lease.release()
            await fleet.advance(by: .milliseconds(15))
            #expect(seen.withLock { $0 } == ["nobody", "web-1", "nobody"])
            await fleet.advance(by: .seconds(1))
            observer.cancel()
            let before = await fleet.commands()
            await fleet.resume(node: 1)
            let commands = await fleet.commands() - before
            // About half of these are the handshake of a new connection. Unlimited polls would add 200.
            #expect(commands < 35)
        }
    }

    @Test func `an observer on a new client does not wait a whole interval for its first answer`() async throws {
        try await withVirtualClient { fleet, redlock in
            for await _ in redlock.leader(of: "scheduler", every: .seconds(60)) { break }
            #expect(fleet.elapsed < .seconds(1))
        }
    }

    @Test func `nodes that have forgotten the leader in a restart do not say that nobody leads`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient { $0.holderName = "web-1" }
            let lease = try await redlock.acquire("scheduler", ttl: .seconds(60), options: .manual)
            let seen = Shared<[String]>([])
            let observer = Task {
                for await leader in redlock.leader(of: "scheduler") { seen.withLock { $0.append(leader?.name ?? "nobody") } }
            }
            await fleet.advance(by: .seconds(1))
            for node in 1...2 {
                await fleet.kill(node: node)
                try await fleet.restart(node: node)
            }
            await fleet.advance(by: .seconds(10))
            #expect(lease.isValid)
            #expect(seen.withLock { $0 } == ["web-1"])
            observer.cancel()
        }
    }

    #if Services || ServiceLifecycle
    private struct Worker: Service {
        let work: @Sendable () async throws -> Void
        func run() async throws { try await work() }
    }

    /// Runs `work` as the only service of a group, shuts the group down after a second, and says whether it has ended 10 ms later.
    private static func endsAtOnce(in fleet: TestFleet, _ work: @escaping @Sendable () async throws -> Void) async -> Bool {
        let group = ServiceGroup(services: [Worker(work: work)], logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        let hasEnded = Shared(false)
        let running = Task {
            try await group.run()
            hasEnded.withLock { $0 = true }
        }
        defer { running.cancel() }
        await fleet.advance(by: .seconds(1))
        await group.triggerGracefulShutdown()
        await fleet.advance(by: .milliseconds(10))
        return hasEnded.withLock { $0 }
    }

    @Test(arguments: [true, false], [true, false])
    func `a candidate stops as soon as its service shuts down`(waitsThroughShutdown: Bool, areNodesSilent: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let redlock = try await fleet.connectedClient { $0.waitsThroughShutdown = waitsThroughShutdown }
            await fleet.take("scheduler")
            if areNodesSilent { for node in 1...2 { await fleet.pause(node: node) } }
            let ended = await Self.endsAtOnce(in: fleet) { try await redlock.lead("scheduler") { _ in Issue.record("it was elected") } }
            #expect(ended)
        }
    }

    @Test func `a call that waits for a permit of its own process stops as soon as its service shuts down`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: 1)
            let held = try await pool.acquire()
            let ended = await Self.endsAtOnce(in: fleet) {
                let error = await #expect(throws: RedlockError.self) { try await pool.acquire() }
                #expect(error?.code == .cancelled)
            }
            #expect(ended)
            await held.release()
        }
    }
    #endif
}
