import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// A false outage would take a service that can still lock out of its load balancer.
@Suite(.takesTurns) struct RightsCheckTests {
    /// Whether the check concludes that no lock is possible, for a user that may use no key with `text` in its name.
    private func deniesAll(_ known: KnownLocks, wasProbeAllowed: Bool, forbidding text: String) -> Bool {
        let check = RightsCheck(of: known, usesScripts: true, wasProbeAllowed: wasProbeAllowed)
        let replies: [RESPValue] = check.commands.map { command in
            command.contains { $0.contains(text) } ? .error("NOPERM No permissions to access a key") : .null
        }
        return if case .denied = check.verdict(from: replies) { true } else { false }
    }

    @Test(arguments: [false, true])
    func `forbidden fencing counters are an outage only for a client that fences by default`(fences: Bool) {
        var known = KnownLocks(probeKey: "locks:probe", fencesByDefault: fences)
        known.latestDenied = KnownLocks.Lock(LockKey("locks:a"), isFenced: true)
        #expect(deniesAll(known, wasProbeAllowed: true, forbidding: "redlock.fence:") == fences)
    }

    @Test func `a user of some names that loses one has no outage before a call is denied`() {
        var known = KnownLocks(probeKey: "locks:probe", fencesByDefault: false)
        let lock = KnownLocks.Lock(LockKey("locks:a"), isFenced: false)
        known.recordGrant(of: lock)
        #expect(!deniesAll(known, wasProbeAllowed: false, forbidding: "locks:"))
        known.latestDenied = lock
        #expect(deniesAll(known, wasProbeAllowed: false, forbidding: "locks:"))
    }
}
