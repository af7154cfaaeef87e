import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Work that is done only if nobody else does it.
@Suite("If a lock is available", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct IfAvailableTests {
    /// One call of each kind. All of them need the same lock.
    private static let calls: [@Sendable (Redlock, @escaping @Sendable () async throws -> Int) async throws -> Int?] = [
        { redlock, body in try await redlock.withLockIfAvailable("a#0") { try await body() } },
        { redlock, body in try await redlock.withLockIfAvailable(["b", "a#0"]) { try await body() } },
        { redlock, body in try await redlock.semaphore("a", permits: 1).withPermitIfAvailable { try await body() } },
    ]

    @Test("the body runs if the lock is free, and its result is returned", arguments: calls.indices)
    func free(kind: Int) async throws {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let value = try await Self.calls[kind](redlock) { await fleet.nodes(holding: "a#0") }
            #expect(value == 3)
            // The first call has released the lock.
            let again = try await Self.calls[kind](redlock) { 42 }
            #expect(again == 42)
            await redlock.shutdown()
        }
    }

    @Test("the result is nil if another client has the lock", arguments: calls.indices)
    func taken(kind: Int) async throws {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            await fleet.take("a#0")
            let value = try await Self.calls[kind](redlock) {
                Issue.record("it ran without the lock")
                return 42
            }
            #expect(value == nil)
            await redlock.shutdown()
        }
    }

    @Test("a lock that is taken inside the body is an error, and not nil", arguments: calls.indices)
    func takenInside(kind: Int) async throws {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            await fleet.take("inner")
            let error = await #expect(throws: RedlockError.self) {
                try await Self.calls[kind](redlock) { try await redlock.withLock("inner", waiting: .zero) { 42 } }
            }
            #expect(error?.code == .contended && error?.resource == "inner")
            await redlock.shutdown()
        }
    }
}
