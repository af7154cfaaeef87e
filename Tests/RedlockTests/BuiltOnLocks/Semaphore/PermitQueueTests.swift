import RedlockCore
import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns, .timeLimit(.minutes(5))) struct PermitQueueTests {
    @Test func `a long queue keeps its order while calls leave from anywhere`() {
        let queue = PermitQueue(permits: 1)
        let waiters = (0..<20_000).map { _ in queue.join(at: .distantPast) }
        for waiter in waiters.reversed() { queue.beginVerifying(waiter) }
        for waiter in waiters where waiter.joinedAt.isMultiple(of: 7) { queue.leave(waiter) }
        for waiter in waiters {
            #expect(queue.isHead(waiter) != waiter.joinedAt.isMultiple(of: 7))
            queue.leave(waiter)
        }
    }

    @Test func `names that only look the same are different semaphores`() async throws {
        try await withVirtualClient { _, redlock in
            let pools = ["\u{E9}", "e\u{301}"].map { redlock.semaphore($0, permits: 1) }
            let first = try #require(try await pools[0].tryAcquire())
            let second = try #require(try await pools[1].tryAcquire())
            await first.lease.release()
            await second.lease.release()
        }
    }
}
