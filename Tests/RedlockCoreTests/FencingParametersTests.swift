import RedlockCore
import TestSupport
import Testing

@Suite(.takesTurns) struct FencingParametersTests {
    @Test("Counters live ten minutes, or two quarantines beyond the age of their first refresh if that is longer")
    func timeToLive() {
        #expect(FencingParameters(quarantine: .seconds(31)).timeToLive == .seconds(600))
        #expect(FencingParameters(quarantine: .seconds(10_000)).timeToLive == .seconds(20_060))
        #expect(FencingParameters(quarantine: Nanoseconds(.max)).timeToLive.count == .max)
    }

    @Test("Half of the quarantine is left for differences of the nodes' clocks, however short it is")
    func clamp() {
        #expect(FencingParameters(quarantine: .seconds(61)).hintClamp == .seconds(1))
        #expect(FencingParameters(quarantine: .seconds(61)).clockTolerance == .seconds(59))
        for quarantine in [Nanoseconds.milliseconds(12), .milliseconds(1012), .milliseconds(2022), .seconds(4)] {
            #expect(FencingParameters(quarantine: quarantine).hintClamp * 2 <= quarantine / 2)
        }
    }
}

@Suite(.takesTurns) struct LockKeyTests {
    @Test("Keys are compared by their bytes, as the nodes do it")
    func bytes() {
        let one = "caf\u{E9}"
        let two = "cafe\u{301}"
        #expect(one == two, "Swift takes them for the same")
        #expect(LockKey(one) != LockKey(two))
        #expect(Set([LockKey(one), LockKey(two), LockKey(one)]).count == 2)
    }

    @Test("The fencing counter has a key of its own, derived from the lock's key")
    func names() {
        #expect(LockKey("orders:7").name == "orders:7")
        #expect(LockKey("orders:7").fenceName == "redlock.fence:orders:7")
        // Whatever part of the name a Redis Cluster hashes, it is the same for all three.
        #expect(LockKey("{orders}:7").waitQueueName == "redlock.line:{orders}:7")
        #expect(
            LockKey("{orders}:7").forcedReleaseName(of: "a b") == "redlock.broken:{orders}:7:a b" && LockKey("redlock.broken:x").isReserved)
        for name in [LockKey("x").fenceName, LockKey("x").waitQueueName, LockKey("x").queuedRequestsName, "\(LockKey.admittedName)"] {
            #expect(LockKey(name).isReserved)
        }
        #expect(!LockKey("redlock.fenced").isReserved && !LockKey("orders:7").isReserved)
    }
}
