package import RedlockCore

/// Detects steps of a server's wall clock (Protocol.md#clock-steps).
///
/// The server reads its clock at some instant between our request and its answer, so each reading gives a range for the offset between the
/// two clocks. Readings narrow that range, and it widens by what drift and slewing can explain. A reading outside of it proves a step.
package struct ClockStepDetector: Sendable {
    /// How far a reading may be outside of the range. Smaller steps in quick succession add up until they are detected.
    package static let tolerance = Nanoseconds.milliseconds(50)
    /// How old the time in a hand-over message may be before the server is asked again.
    private static let oldestMessage = Nanoseconds.milliseconds(250)

    /// The bounds of the server's clock minus ours, as of an instant.
    private struct OffsetRange {
        var lowest: Nanoseconds
        var highest: Nanoseconds
        var at: Instant
    }

    private struct Estimate {
        let offset: Nanoseconds
        let roundTrip: Nanoseconds
        let at: Instant
    }

    private var range: OffsetRange?
    /// From the reading with the shortest round trip, which is the most exact one.
    private var estimate: Estimate?
    private let drift: DriftBound

    package init(drift: DriftBound) { self.drift = DriftBound(partsPerMillion: drift.partsPerMillion, constant: .zero) }

    /// How far the server's clock is ahead of ours.
    package var offset: Nanoseconds? { estimate?.offset }

    /// How long a short answer takes.
    package var roundTrip: Nanoseconds? { estimate?.roundTrip }

    /// Takes a reading of the server's TIME, with the instants of the request and the answer.
    ///
    /// - Returns: the largest step that fits the readings (C4b), negative for a step back; nil if slewing and drift explain them.
    package mutating func observe(_ serverTime: Nanoseconds, askedAt: Instant, answeredAt: Instant) -> Nanoseconds? {
        let reading = OffsetRange(
            lowest: Self.offset(of: serverTime, at: answeredAt), highest: Self.offset(of: serverTime, at: askedAt), at: answeredAt)
        updateEstimate(with: reading)
        let expected = expectedRange(at: answeredAt)
        range = reading
        guard let expected else { return nil }
        // Steps within the tolerance may have pushed one bound past the other.
        if reading.lowest > expected.highest + Self.tolerance { return reading.highest - min(expected.lowest, expected.highest) }
        if reading.highest < expected.lowest - Self.tolerance { return reading.lowest - max(expected.lowest, expected.highest) }
        range = OffsetRange(lowest: max(reading.lowest, expected.lowest), highest: min(reading.highest, expected.highest), at: answeredAt)
        return nil
    }

    /// Whether the time in a hand-over message shows no step. The message's age can hide a step of the same size, but then the lease that
    /// the step cut short is over by now.
    package func agrees(with serverTime: Nanoseconds, at now: Instant) -> Bool {
        guard let expected = expectedRange(at: now) else { return false }
        let offset = Self.offset(of: serverTime, at: now)
        return offset >= expected.lowest - Self.oldestMessage && offset <= expected.highest + Self.tolerance
    }

    private static func offset(of serverTime: Nanoseconds, at instant: Instant) -> Nanoseconds {
        serverTime - (instant - Instant(nanoseconds: 0))
    }

    private func expectedRange(at now: Instant) -> OffsetRange? {
        guard let range else { return nil }
        let slack = drift.divergence(over: now - range.at)
        return OffsetRange(lowest: range.lowest - slack, highest: range.highest + slack, at: now)
    }

    private mutating func updateEstimate(with reading: OffsetRange) {
        let roundTrip = reading.highest - reading.lowest
        if let estimate {
            // Clocks drift apart, so an old reading counts for less: by a millisecond in ten seconds.
            let isMoreExact = roundTrip <= estimate.roundTrip + (reading.at - estimate.at) / 10_000
            let error = estimate.roundTrip / 2
            let isRefuted = estimate.offset + error < reading.lowest || estimate.offset - error > reading.highest
            guard isMoreExact || isRefuted else { return }
        }
        estimate = Estimate(offset: reading.lowest + roundTrip / 2, roundTrip: roundTrip, at: reading.at)
    }
}
