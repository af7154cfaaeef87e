import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

/// A lease that is deallocated without a release, as after `guard try await redlock.tryAcquire(name) != nil`. In virtual time.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct DiscardedLeaseTests {
    private static let ttl = PromiseCell.ttl

    private static func acquire(in cell: PromiseCell, _ options: LeaseOptions = .extending) async throws -> Lease? {
        switch cell.kind {
        case .shared: try await cell.client.tryAcquire("z", .shared, ttl: ttl, options: options)
        case .set: try await cell.client.tryAcquire(cell.kind.locks, ttl: ttl, options: options)
        case .permit: try await cell.client.semaphore("z", permits: 1).tryAcquire(ttl: ttl, options: options)?.lease
        default: try await cell.client.tryAcquire("z", ttl: ttl, options: options)
        }
    }

    @Test(arguments: LockKind.limited, [nil, Duration.seconds(1), .seconds(10)])
    func `the lock stays held for its ttl or for atLeast, with one warning`(kind: LockKind, atLeast: Duration?) async throws {
        try await PromiseCell.run(kind) { cell async throws in
            let end = cell.fleet.elapsed + max(Self.ttl, atLeast ?? .zero)
            #expect(try await Self.acquire(in: cell, LeaseOptions(extendsItself: true, atLeast: atLeast)) != nil)
            await cell.advance(to: end - .milliseconds(100))
            #expect(try await cell.takenLocks() == kind.locks)
            await cell.advance(to: end + .milliseconds(200))
            #expect(try await cell.takenLocks() == [])
            #expect(cell.log.count("dropped without a release") == 1 && cell.log.count("told to stop") == 0, "\(cell.log.lines)")
            #expect(cell.log.count("cooldown") == 0 && cell.client.statistics.lost == 0, "\(cell.log.lines)")
        }
    }

    @Test(arguments: [LockKind.lock, .set, .permit])
    func `a waiter of the same client gets the lock once it has expired`(kind: LockKind) async throws {
        try await PromiseCell.run(kind) { cell in
            let semaphore = cell.client.semaphore("z", permits: 1)
            let end = cell.fleet.elapsed + Self.ttl
            let lease = Shared(try await Self.acquire(in: cell))
            let waiter = await cell.call()
            lease.withLock { $0 = nil }
            await cell.advance(to: end - .milliseconds(100))
            #expect(!waiter.hasBegun)
            await cell.advance(to: end + .seconds(2))
            #expect(waiter.hasBegun)
            withExtendedLifetime(semaphore) {}
        }
    }

    @Test(arguments: LockKind.limited)
    func `the client forgets the lease, and a shutdown neither waits for it nor frees its lock`(kind: LockKind) async throws {
        try await PromiseCell.run(kind) { cell in
            weak var record: LeaseRecord?
            record = try await Self.acquire(in: cell)?.record
            await cell.settle()
            #expect(record == nil)
            let start = cell.fleet.elapsed
            await cell.client.shutdown()
            #expect(cell.fleet.elapsed - start < .milliseconds(500))
            #expect(try await cell.takenLocks() == kind.locks)
        }
    }

    @Test func `a lease that never reached its caller is released`() async throws {
        try await PromiseCell.run(.lock) { cell in
            var request = try cell.client.acquirer.request("z", ttl: Self.ttl, .extending)
            request.isProvisional = true
            _ = try await cell.client.acquirer.acquire(request)
            #expect(await !cell.hasKeys())
            #expect(cell.log.count("dropped without a release") == 0)
        }
    }
}
