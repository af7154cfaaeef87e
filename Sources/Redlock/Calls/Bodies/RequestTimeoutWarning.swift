import RedlockCore

/// Decides when a client warns that its callers' timeouts are shorter than their `waiting`. Pure.
///
/// An overloaded lock goes to the oldest call, which such a timeout is about to cancel. So nearly every body is *cut off*:
/// cancelled by its caller soon after a long wait. A shutdown can cut off many bodies too, but no new calls follow them.
/// So the warning needs several *waves*, each with a call that began after the previous wave.
struct RequestTimeoutWarning {
    static let shortestLongWait = Nanoseconds.milliseconds(100)
    private static let wavesBeforeWarning = 3
    /// A call that begins this long after the last wave begins a new series.
    private static let longestGap = Nanoseconds.seconds(10)
    /// Every service has a few callers that go away, so at least one in this many bodies must be cut off.
    private static let mostBodiesPerCutOff = 4

    private struct Series {
        var waves = 0
        var bodies = 0
        var cutOffs = 0
    }

    private var series = Series()
    private var lastWaveAt = Instant.distantPast
    private var throttle = Throttle(interval: .seconds(600))

    /// Records the end of a body that began after a long wait, and returns whether to warn now.
    mutating func recordBody(calledAt: Instant, begunAt: Instant, endedAt now: Instant, wasCancelled: Bool) -> Bool {
        if calledAt - lastWaveAt >= Self.longestGap { series = Series() }
        series.bodies += 1
        guard wasCancelled, now - begunAt <= (begunAt - calledAt) / 2 else { return false }
        series.cutOffs += 1
        guard calledAt > lastWaveAt else { return false }
        lastWaveAt = now
        series.waves += 1
        guard series.waves == Self.wavesBeforeWarning else { return false }
        defer { series = Series() }
        guard series.bodies <= series.cutOffs * Self.mostBodiesPerCutOff else { return false }
        return throttle.admit(at: now)
    }
}
