import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Which error comes out of `withLock` when both the body and the lease fail.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct BodyErrorTests {
    /// How a library says that it was cancelled.
    private struct QueryCancelled: Error, Equatable {}

    @Test func `a body that reports its cancellation with an error of its own still reports the loss`() async throws {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("job", ttl: .seconds(6)) { _ in
                    await fleet.take("job")
                    do { try await fleet.clock.sleep(for: .seconds(60)) } catch { throw QueryCancelled() }
                }
            }
            #expect(error?.code == .lost)
            #expect(error?.underlyingError is QueryCancelled)
            await redlock.shutdown()
        }
    }

    @Test func `a body that fails or is cancelled while it holds the lock throws its own error`() async throws {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let (isHeld, held) = AsyncStream<Void>.makeStream()
            let work = Task {
                try await redlock.withLock("job", ttl: .seconds(30)) { _ in
                    held.finish()
                    do { try await fleet.clock.sleep(for: .seconds(60)) } catch { throw QueryCancelled() }
                }
            }
            for await _ in isHeld {}
            work.cancel()
            await #expect(throws: QueryCancelled.self) { try await work.value }
            await redlock.shutdown()
        }
    }
}
