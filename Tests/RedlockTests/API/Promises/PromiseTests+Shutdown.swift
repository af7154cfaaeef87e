import Redlock
import RedlockTesting
import TestSupport
import Testing

#if Services || ServiceLifecycle
import ServiceLifecycle
#endif

/// The rows about the end of a client, and of its service.
extension PromiseTests {
    @Test(arguments: LockKind.allCases)
    func `the client's shutdown stops a holder, frees its lock and ends the waits`(kind: LockKind) async throws {
        try await PromiseCell.run(kind) { cell in
            let (holder, lease, _) = try await cell.hold()
            let waiter = await cell.call()
            await cell.client.shutdown()
            #expect(await lease.waitForLoss() == .shutDown)
            #expect(await !cell.hasKeys())
            if kind == .job { await cell.fleet.advance(by: .seconds(60)) }
            #expect(holder.error?.code == .shutDown && waiter.error?.code == .shutDown)
            // `every` logs how a run has ended.
            let holdersMessages = kind == .job ? cell.log.lines : [holder.error?.message ?? ""]
            #expect(holdersMessages.contains { $0.contains("had begun") }, "\(holdersMessages)")
            #expect(waiter.error?.message.contains("had begun") == waiter.hasBegun)
        }
    }

    #if Services || ServiceLifecycle
    private struct Worker: Service {
        let work: @Sendable () async throws -> Void
        func run() async throws { try await work() }
    }

    /// Makes a call in a `ServiceGroup`, beside the client and a service that does `event` to the group after a second.
    private static func serve(
        _ cell: PromiseCell, drain: Duration? = nil, event: @escaping @Sendable (ServiceGroup) async throws -> Void
    ) async -> ObservedCall {
        await cell.observe(drain: drain) { body in
            let running = Shared<ServiceGroup?>(nil)
            let caller = Worker {
                try await cell.kind.run(on: cell.client, ttl: .seconds(30), waiting: .seconds(60), options: .extending, body)
            }
            let other = Worker {
                try await cell.fleet.clock.sleep(for: .seconds(1))
                if let group = running.withLock({ $0 }) { try await event(group) }
                try await gracefulShutdown()
            }
            let group = ServiceGroup(services: [cell.client, caller, other], logger: cell.log.logger)
            running.withLock { $0 = group }
            try await group.run()
        }
    }

    @Test(arguments: LockKind.allCases)
    func `a graceful shutdown ends a wait`(kind: LockKind) async throws {
        try await PromiseCell.run(kind) { cell in
            await cell.fleet.take(kind.contestedLock)
            let call = await Self.serve(cell) { await $0.triggerGracefulShutdown() }
            await cell.fleet.advance(by: .seconds(1))
            #expect(kind.isEndless ? call.hasReturned : call.error?.code == .cancelled, "\(call.events)")
            let taken = try await cell.takenLocks()
            #expect(taken == [kind.contestedLock])
        }
    }

    @Test(arguments: LockKind.allCases)
    func `a graceful shutdown lets a body finish`(kind: LockKind) async throws {
        try await PromiseCell.run(kind, .atOnce) { cell in
            let call = await Self.serve(cell) { await $0.triggerGracefulShutdown() }
            await cell.fleet.advance(by: .seconds(8))
            #expect((call.events.stop != nil) == (kind == .leader))
            call.endBody()
            #expect(await !cell.hasKeys())
            #expect(call.hasReturned)
        }
    }

    @Test(arguments: LockKind.allCases, [8, 40])
    func `a body that drains after another service has failed still frees its lock`(kind: LockKind, seconds: Int) async throws {
        try await PromiseCell.run(kind, .atOnce) { cell in
            // A lease without a body may never be released, and must not keep the client.
            let forgotten = try await cell.client.acquire("forgotten", ttl: .seconds(60), options: .manual)
            let call = await Self.serve(cell, drain: .seconds(seconds)) { _ in throw ObservedCall.BodyError() }
            await cell.fleet.advance(by: .seconds(8))
            #expect(try await cell.takenLocks() == kind.locks)
            await cell.fleet.advance(by: .seconds(seconds - 7))
            #expect(await !cell.hasKeys())
            #expect(call.hasEnded && forgotten.isValid)
        }
    }
    #endif
}
