import Redlock
import RedlockTesting
import TestSupport
import Testing

/// What cancelling a caller does to its wait and to its keys.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct CancellationTests {
    @Test func `cancelling a waiting caller ends its wait and leaves the holder alone`() async throws {
        try await withVirtualClient { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(60))
            let waiter = Task { try await redlock.acquire("r", ttl: .seconds(60), waiting: .seconds(600)) }
            try await fleet.clock.sleep(for: .milliseconds(50))
            waiter.cancel()
            let error = await #expect(throws: RedlockError.self) { _ = try await waiter.value }
            #expect(error?.code == .cancelled)
            #expect(lease.isValid)
            #expect(await fleet.nodes(holding: "r") == 3)
            await lease.release()
        }
    }

    @Test func `a task that is cancelled before it begins takes nothing`() async throws {
        try await withVirtualClient { fleet, redlock in
            let task = Task {
                withUnsafeCurrentTask { $0?.cancel() }
                return try await redlock.acquire("r", ttl: .seconds(60))
            }
            let error = await #expect(throws: RedlockError.self) { _ = try await task.value }
            #expect(error?.code == .cancelled)
            let holders = await fleet.nodes(holding: "r")
            #expect(holders == 0)
        }
    }

    /// The keys must be gone, wherever the cancellation happens. The nodes answer at different times, so that there is something to undo.
    @Test func `cancelled at any moment, no key is left behind`() async throws {
        try await withVirtualClient(seeds: 0..<3) { fleet, redlock in
            for node in 1...3 { await fleet.delay(node: node, by: .microseconds(200 * node)) }
            var cancelledCalls = 0
            for round in 0..<200 {
                if round % 20 == 0 { await fleet.pause(node: round / 20 % 3 + 1) }
                if round % 20 == 10 { await fleet.resume(node: round / 20 % 3 + 1) }
                let task = Task {
                    let lease = try await redlock.acquire("r", ttl: .seconds(60), waiting: .seconds(60))
                    try? await fleet.clock.sleep(for: .microseconds(round * 7))
                    await lease.release()
                }
                try await fleet.clock.sleep(for: .microseconds(round * 13))
                task.cancel()
                do { try await task.value } catch RedlockError.cancelled { cancelledCalls += 1 }
            }
            #expect((1..<200).contains(cancelledCalls), "some are cancelled before their grant, and some after it")
            for node in 1...3 { await fleet.resume(node: node) }
            #expect(await fleet.nodes(holding: "r") == 0)
        }
    }

    @Test func `withLock releases the lock when its caller is cancelled`() async throws {
        try await withVirtualClient { fleet, redlock in
            let (entered, inside) = AsyncStream.makeStream(of: Void.self)
            let task = Task {
                try await redlock.withLock("r", ttl: .seconds(60)) { _ in
                    inside.finish()
                    try await fleet.clock.sleep(for: .seconds(600))
                }
            }
            for await _ in entered {}
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }
            #expect(await fleet.nodes(holding: "r") == 0)
        }
    }
}
