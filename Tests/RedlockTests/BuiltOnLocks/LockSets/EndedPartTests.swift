import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct EndedPartTests {
    @Test func `no body begins under several locks if the holder must stop for the last of them`() async throws {
        try await withVirtualClient { _, redlock in
            let lasting = try await redlock.acquire("a", ttl: .seconds(30), options: .manual)
            let ending = try await redlock.acquire("b", ttl: .seconds(1), options: .manual)
            let lease = Lease([lasting, ending])
            #expect(await ending.waitForLoss() == .notExtended)
            #expect(lease.isValid)
            let error = await #expect(throws: RedlockError.self) { _ = try await redlock.bodies.enter(lease, .manual) }
            #expect(error?.code == .lost && error?.resource == "b")
        }
    }
}
