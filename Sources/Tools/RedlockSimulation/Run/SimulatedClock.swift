package import RedlockCore

/// A clock with a constant error that runs slightly too fast or too slow.
///
/// True time is virtual time: nanoseconds since the run began.
package struct SimulatedClock: Hashable, Sendable {
    /// The clock's reading at true time 0.
    package var offset: Int64
    /// How much the clock gains, in parts per million; negative if it loses.
    package var gain: Int64
    /// The additional gain while the clock is slewed.
    private var correction: Int64 = 0

    package init(offset: Int64 = 0, gain: Int64 = 0) {
        self.offset = offset
        self.gain = gain
    }

    /// The clock's reading at a true time.
    package func reading(at time: Int64) -> Instant {
        Instant(nanoseconds: offset + time + Self.floor(time * (gain + correction), 1_000_000))
    }

    /// Slews the clock from this true time on, without a step.
    mutating func correct(by partsPerMillion: Int64, at time: Int64) {
        let shown = reading(at: time)
        correction = partsPerMillion
        offset += (shown - reading(at: time)).count
    }

    /// The first true time at which the clock shows at least `reading`.
    package func time(of reading: Instant) -> Int64 {
        let (shown, overflow) = reading.nanoseconds.subtractingReportingOverflow(offset)
        // Farther away than any run is long.
        if overflow || shown > Self.horizon { return .max }
        if shown < -Self.horizon { return .min }
        var time = Self.floor(shown * 1_000_000, 1_000_000 + gain + correction)
        while self.reading(at: time) < reading { time += 1 }
        return time
    }

    /// The largest span that `time(of:)` converts: about two hours, so that no product overflows.
    private static let horizon: Int64 = 8_000_000_000_000

    private static func floor(_ a: Int64, _ b: Int64) -> Int64 {
        let quotient = a / b
        return a % b != 0 && (a < 0) != (b < 0) ? quotient - 1 : quotient
    }
}
