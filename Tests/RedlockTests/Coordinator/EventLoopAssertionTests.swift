// An exit test can capture a value since Swift 6.3.
#if DEBUG && compiler(>=6.3)
import RedlockCore
import RedlockNode
import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

/// The compiler does not check state that is confined to an event loop, so debug builds do.
@Suite("State of an event loop", .takesTurns, .timeLimit(.minutes(5)))
struct EventLoopAssertionTests {
    enum State: CaseIterable, Codable, Sendable { case lease, nodeClient, link, lateness }

    @Test("stops a debug build if another thread uses it", arguments: State.allCases)
    func useFromAnotherThread(state: State) async throws {
        let exit = try await #require(processExitsWith: .failure, observing: [\.standardErrorContent]) { [state = state as State] in
            try await Self.use(state)
        }
        let message = String(decoding: exit.standardErrorContent, as: UTF8.self)
        #expect(message.contains("Precondition failed"), "\(message)")
    }

    private static func use(_ state: State) async throws {
        let fleet = try await TestFleet(nodes: 1)
        let redlock = try Redlock(configuration: fleet.configuration)
        let lease = try await redlock.acquire("a", waiting: .seconds(60))
        let coordinator = lease.record.coordinator
        switch state {
        case .lease: lease.record.publishValidity()
        case .nodeClient: _ = coordinator.nodes[0].takeRoundTrip()
        case .link: coordinator.nodes[0].link.check(at: redlock.runtime.now)
        case .lateness: coordinator.lateness.recordRun(at: redlock.runtime.now)
        }
        await lease.release()
        withExtendedLifetime(fleet) {}
    }
}
#endif
