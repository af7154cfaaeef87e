import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Calls that arrive together share one survey, and request their permits side by side.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct SemaphoreBurstTests {
    private static let roundTrip = Duration.milliseconds(10)

    @Test(arguments: [(callers: 8, permits: 8), (callers: 64, permits: 64), (callers: 64, permits: 8)], [true, false])
    func `a burst takes a few round trips, however many calls it has`(size: (callers: Int, permits: Int), waits: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let pool = try await fleet.connectedClient().semaphore("pool", permits: size.permits)
            for node in 1...3 { await fleet.delay(node: node, by: Self.roundTrip) }
            let commandsBefore = await fleet.commands()
            let calls = (0..<size.callers).map { _ in
                TimedCall(in: fleet) { waits ? try await pool.acquire(waiting: .seconds(1)).lease : try await pool.tryAcquire()?.lease }
            }
            await fleet.advance(by: .milliseconds(900))
            let commandsPerNode = (await fleet.commands() - commandsBefore) / 3
            #expect(calls.count(.granted) == size.permits)
            #expect(calls.count(.pending) == (waits ? size.callers - size.permits : 0))
            #expect(calls.longest <= Self.roundTrip * 3)
            // Each permit is read and requested. Calls that wait add a few surveys.
            #expect(commandsPerNode <= 2 * size.permits + 30)
        }
    }
}
