import Foundation
import NIOCore
import NIOPosix
import RedisServers
import Redlock
import TestSupport
import Testing

/// Code that blocks the event loops that all users of SwiftNIO share. The nodes of a `TestFleet` need them, so `BlockedCodeTests` has the rest.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct BlockedLoopTests {
    @Test func `other code that blocks every shared event loop costs no lease`() async {
        // In a process of its own, because other tests need those event loops.
        await #expect(processExitsWith: .success) { try await BlockedLoopTests.blockSharedLoopsUnderHolder() }
    }

    private static func blockSharedLoopsUnderHolder() async throws {
        try await withRedisFleet(3) { fleet in
            try await withRedlock(fleet.urls) { redlock in
                let lease = try await redlock.acquire("job", ttl: .seconds(2), options: .extending)
                let group = MultiThreadedEventLoopGroup.singleton
                await withTaskGroup { tasks in
                    for loop in group.makeIterator() {
                        tasks.addTask {
                            await withCheckedContinuation { done in
                                loop.execute {
                                    sleep(4)
                                    done.resume()
                                }
                            }
                        }
                    }
                }
                #expect(lease.isValid && redlock.statistics.lost == 0)
                await lease.release()
            }
        }
    }
}
