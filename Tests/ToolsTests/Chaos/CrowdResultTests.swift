import TestSupport
import Testing

@testable import RedlockChaos

@Suite(.takesTurns) struct CrowdResultTests {
    private static func part(_ obtained: Int, in seconds: Double, connections: Double = 2, failures: [String: Int] = [:])
        -> CrowdResult.Part
    {
        CrowdResult.Part(obtained: obtained, seconds: seconds, connections: connections, failures: failures)
    }

    @Test("All is well if everybody gets both locks, the one lock in at most three times the time")
    func fine() {
        let result = CrowdResult(clients: 10, differentLocks: Self.part(10, in: 2), oneLock: Self.part(10, in: 6, connections: 3))
        #expect(result.ratio == 3 && result.faults.isEmpty)
    }

    @Test("It names a lock that somebody did not get and why, too many connections, and too long a time")
    func faults() {
        let result = CrowdResult(
            clients: 10, differentLocks: Self.part(10, in: 2, connections: 3.1), oneLock: Self.part(8, in: 7, failures: ["held": 2]))
        #expect(
            result.faults == [
                "different locks: each client made 3.1 connections to each node; 3.0 are allowed",
                "one lock: 2 of 10 clients got no lock", "  2 × held",
                "one lock took 3.5 times as long as different locks; 3.0 times are allowed",
            ])
    }
}
