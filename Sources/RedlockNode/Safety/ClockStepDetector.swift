package import RedlockCore

/// Detects steps of a server's wall clock (Protocol.md#clock-steps).
///
/// The server reads its clock at some instant between the request and the reply, so each reading bounds the offset
/// between its clock and the client's. Further readings narrow that range, and time widens it by what drift and slewing
/// can explain. A reading outside of the range proves a step.
///
/// For example, if the offset was between 100 and 101 ms a second ago, slewing and drift allow about 7 to 194 ms. A
/// reading of 400 to 401 ms then proves a step, of at most 394 ms.
package struct ClockStepDetector: Sendable {
    /// How far a reading may lie outside of the expected range without counting as a step. Smaller steps in quick
    /// succession add up until they are detected.
    package static let tolerance = Nanoseconds.milliseconds(50)
    /// How old the time in a handover message may be before the server's clock must be read again.
    private static let oldestMessage = Nanoseconds.milliseconds(250)
    /// An `Estimate` loses accuracy by its age divided by this number: a millisecond in ten seconds.
    private static let estimateAgingDivisor: Int64 = 10_000

    /// The bounds of the server's clock minus the client's, as of an instant.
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

    /// The offsets that fit all readings since the last step; nil before the first reading.
    private var range: OffsetRange?
    /// The best estimate of the offset, from the recent reading with the shortest round trip. It plays no part in
    /// detecting steps.
    private var estimate: Estimate?
    private let drift: DriftBound

    package init(drift: DriftBound) { self.drift = DriftBound(partsPerMillion: drift.partsPerMillion, constant: .zero) }

    /// How far the server's wall clock is ahead of the client's lease clock; nil before the first reading.
    package var offset: Nanoseconds? { estimate?.offset }

    /// The shortest recent round-trip time of `TIME`; nil before the first reading.
    package var roundTrip: Nanoseconds? { estimate?.roundTrip }

    /// Checks a reply to `TIME` for a step.
    ///
    /// - Returns: the largest step that is consistent with the readings (rule C4b), negative for a step back; nil
    ///   if slewing and drift explain them.
    package mutating func observe(_ serverTime: Nanoseconds, askedAt: Instant, answeredAt: Instant) -> Nanoseconds? {
        var reading = OffsetRange(
            lowest: Self.offset(of: serverTime, at: answeredAt), highest: Self.offset(of: serverTime, at: askedAt), at: answeredAt)
        updateEstimate(with: reading)
        // If the server read its clock early in a slow round trip, a fast clock has gained more by the time of the reply.
        reading.highest = reading.highest + drift.divergence(over: answeredAt - askedAt)
        let expected = expectedRange(at: answeredAt)
        range = reading
        guard let expected else { return nil }
        // Steps within the tolerance may have pushed one bound past the other.
        if reading.lowest > expected.highest + Self.tolerance { return reading.highest - min(expected.lowest, expected.highest) }
        if reading.highest < expected.lowest - Self.tolerance { return reading.lowest - max(expected.lowest, expected.highest) }
        range = OffsetRange(lowest: max(reading.lowest, expected.lowest), highest: min(reading.highest, expected.highest), at: answeredAt)
        return nil
    }

    /// Whether the time in a `Handover` shows that the clock was not stepped.
    ///
    /// The message's age can hide a step of the same size, but then the lease that the step cut short has ended by
    /// `now`.
    package func agrees(with serverTime: Nanoseconds, at now: Instant) -> Bool {
        guard let expected = expectedRange(at: now) else { return false }
        let offset = Self.offset(of: serverTime, at: now)
        return offset >= expected.lowest - Self.oldestMessage && offset <= expected.highest + Self.tolerance
    }

    private static func offset(of serverTime: Nanoseconds, at instant: Instant) -> Nanoseconds {
        serverTime - (instant - Instant(nanoseconds: 0))
    }

    /// Where the offset must lie at `now`: the last known range, widened by what drift and slewing can have changed since.
    private func expectedRange(at now: Instant) -> OffsetRange? {
        guard let range else { return nil }
        let slack = drift.divergence(over: now - range.at)
        return OffsetRange(lowest: range.lowest - slack, highest: range.highest + slack, at: now)
    }

    /// Adopts `reading` if it is more exact than the current estimate, or contradicts it.
    private mutating func updateEstimate(with reading: OffsetRange) {
        let roundTrip = reading.highest - reading.lowest
        if let estimate {
            // Clocks drift apart, so an old reading counts for less.
            let isMoreExact = roundTrip <= estimate.roundTrip + (reading.at - estimate.at) / Self.estimateAgingDivisor
            let error = estimate.roundTrip / 2
            let isRefuted = estimate.offset + error < reading.lowest || estimate.offset - error > reading.highest
            guard isMoreExact || isRefuted else { return }
        }
        estimate = Estimate(offset: reading.lowest + roundTrip / 2, roundTrip: roundTrip, at: reading.at)
    }
}
