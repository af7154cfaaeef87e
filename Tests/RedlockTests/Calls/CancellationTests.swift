import Redlock
import RedlockTesting
import TestSupport
import Testing

/// What cancelling a caller does to its wait and to its keys.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct CancellationTests {
    /// The keys must be gone, wherever the cancellation happens. The nodes answer at different times, so that there is something to undo.
    @Test func `cancelled at any moment, no key is left behind`() async throws {
        try await withVirtualClient(seeds: 0..<3) { fleet, redlock in
            for node in 1...3 { await fleet.delay(node: node, by: .microseconds(200 * node)) }
            var cancelledCalls = 0
            for round in 0..<200 {
                if round % 20 == 0 { await fleet.pause(node: round / 20 % 3 + 1) }
                if round % 20 == 10 { await fleet.resume(node: round / 20 % 3 + 1) }
                let task = Task {
                    let lease = try await redlock.acquire("r", ttl: .seconds(60), waiting: .seconds(60), options: .manual)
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
}
