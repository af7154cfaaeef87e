import Foundation
import NIOCore
import RedisServers
import Synchronization
import TestSupport
import Testing

@testable import FaultyLinks
@testable import RedlockChaos

/// A proxy that falls behind cuts the clients off, so the checkers must learn of that as of any other fault.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct ProxyStallTests {
    @Test func `the ping that measures stalls waits for a stalled proxy`() async throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-test-\(UUID())")
        var plan = RunPlan(faults: [], folder: folder.path)
        plan.nodes = 1
        plan.clients = 1
        let cluster = try await ChaosCluster.start(plan, log: RunLog())
        let isStalled = Mutex(true)
        cluster.proxy.links[0][0].eventLoop.execute {
            sleep(1)
            isStalled.withLock { $0 = false }
        }
        await cluster.ping(0)
        let wasStalled = isStalled.withLock { $0 }
        #expect(!wasStalled)
        await cluster.stop()
    }
}
