import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// The durations of Protocol.md#nodes-that-fail-over, worked out by hand. D is 1 s, Q is 65 s, and clocks drift by 1 %.
@Suite(.takesTurns) struct FailoverTimingTests {
    private static let drift = DriftBound(partsPerMillion: 10_000, constant: .zero)
    private let timing = FailoverTiming(delay: .seconds(1), longestLock: .seconds(65), drift: drift)
    /// With a Q of 6.5 s, a quarter of which is below 5 s.
    private let short = FailoverTiming(delay: .seconds(4), longestLock: .milliseconds(6_500), drift: drift)

    /// Swift 6.2 cannot infer the type of a sum in an implicit member inside `#expect`.
    private func milliseconds(_ count: Int64) -> Nanoseconds { .milliseconds(count) }

    @Test func `a lookup is valid for 5 s, or for a quarter of a short Q`() {
        #expect(timing.lookupValidity == .seconds(5) && short.lookupValidity == milliseconds(1_625))
    }

    @Test func `the pause covers W and D on a fast clock, and then Q`() {
        #expect(timing.overlap == milliseconds(6_000 + 500 + 60))
        #expect(timing.pause == milliseconds(6_560 + 65_000))
    }

    @Test func `a span of a server's clock is converted with slewing and drift, in both directions`() {
        #expect(timing.clientTime(forServerTime: .seconds(11)) == milliseconds(11_000 + 1_000 + 330))
        #expect(timing.leastClientTime(forServerTime: .seconds(13)) == milliseconds(12_000 - 130))
    }

    @Test func `an heir must be found within Q - D, or within W - D after an unknown term`() {
        #expect(timing.longestGapBeforeHeir == milliseconds(60_000 - 650 - 1_010))
        #expect(timing.longestGapWithoutExtension == milliseconds(5_000 - 50 - 1_010))
    }

    @Test func `an heir's lead counts for longer than two leases`() { #expect(timing.leadLifetime == milliseconds(130_050)) }

    @Test func `an observer defers to the clients for Q, and at least 10 s`() {
        #expect(timing.observerDeferral == .seconds(65) && short.observerDeferral == .seconds(10))
    }

    @Test func `a voter keeps its term within W, and within half of Q - D`() {
        #expect(timing.epochWindow == .seconds(5))
        #expect(short.epochWindow == milliseconds((6_000 - 65 - 4_040 - 65) / 2))
    }

    @Test func `a new replication id is harmless only within W, even on a slow clock`() {
        #expect(timing.renameWindow > .zero && timing.clientTime(forServerTime: timing.renameWindow) <= timing.lookupValidity)
    }
}
