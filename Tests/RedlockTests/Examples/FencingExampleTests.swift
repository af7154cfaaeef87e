import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// The check of SQL fences in Fencing.md, and what TestingYourService.md says about fencing guards.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct FencingExampleTests {
    /// `Fixtures/sql` runs the page's SQL, for which `raiseFence` stands.
    private final class Database: Sendable {
        private let fences = Mutex<[String: Int64]>([:])

        var resources: [String] { fences.withLock { $0.keys.sorted() } }

        func raiseFence(of resource: String, to token: Int64) async throws -> Int64 {
            fences.withLock { fences in
                let fence = max(fences[resource] ?? 1, token)
                fences[resource] = fence
                return fence
            }
        }

        func check(_ lease: Lease) async throws {
            // example: Fencing
            for resource in lease.resources {
                let fence: Int64 = try await raiseFence(of: resource, to: lease.fencingToken)
                guard fence == lease.fencingToken else {
                    throw StaleFencingToken(resource: resource, token: lease.fencingToken, largest: UInt64(exactly: fence))
                }
            }
            // end
        }
    }

    /// Takes a parameter as PostgresNIO does: only of a type that PostgreSQL has, so no `UInt64`.
    private func bind(_ value: some SignedInteger) -> Int64 { Int64(value) }

    @Test func `the manual's check passes only a holder whose token the database has returned for each of its locks`() async throws {
        try await withVirtualClient(seeds: 0..<1) { _, redlock in
            let lease = try await redlock.acquire(["account/2", "account/1"])
            let database = Database()
            try await database.check(lease)
            let successor = try await database.raiseFence(of: "account/2", to: bind(lease.fencingToken) + 1)
            let error = await #expect(throws: StaleFencingToken.self) { try await database.check(lease) }
            #expect(error?.resource == "account/2")
            #expect(error?.largest == UInt64(successor))
            await lease.release()
        }
    }

    @Test func `a leader, a job and a permit pass the check with their leases`() async throws {
        struct Resigned: Error {}
        try await withVirtualClient(seeds: 0..<1) { _, redlock in
            let database = Database()
            await #expect(throws: Resigned.self) {
                try await redlock.lead("scheduler") { term in
                    // example: Fencing
                    let lease = term.lease  // or run.lease in a scheduled job, or permit.lease for a semaphore
                    // end
                    try await database.check(lease)
                    throw Resigned()
                }
            }

            let (runs, finished) = AsyncStream.makeStream(of: Void.self)
            let job = Task {
                try await redlock.every(.seconds(60), "sync") { run in
                    defer { finished.finish() }
                    try await database.check(run.lease)
                }
            }
            for await _ in runs {}
            job.cancel()
            try await job.value

            try await redlock.semaphore("reports", permits: 1).withPermit { permit in try await database.check(permit.lease) }
            #expect(database.resources == ["reports#0", "scheduler", "sync"])
        }
    }

    @Test func `a simulated node cannot run the script of a RedisFencingGuard`() async throws {
        let fleet = try await TestFleet(nodes: 1)
        let shop = try await RedisFencingGuard(fleet.urls[0])
        await #expect(throws: RedlockError.self) { try await shop.set("stock", to: "41", fencingToken: 1) }
        withExtendedLifetime(fleet) {}
    }
}
