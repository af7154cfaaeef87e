/// The drift allowance: how much of its ttl a lease gives up because a node's clock may run faster than the client's
/// (Protocol.md#time).
///
///     drift(ttl)    = ttl · driftFactor + 2 ms
///     validity(ttl) = ttl − ttl/13 − drift(ttl)
///
/// Drift is the error of clocks that nobody corrects; the 2 ms cover Redis' precision of one millisecond. The thirteenth is for slewing:
/// chrony corrects a clock by running it up to a twelfth too fast, so a key may expire after 12/13 of its ttl. The factor is in parts per
/// million, because the rules use no floating point.
package struct DriftBound: Hashable, Sendable {
    package var partsPerMillion: Int64
    package var constant: Nanoseconds
    /// Whether the allowance includes the thirteenth for slewing. False only in models that count time in coarse whole
    /// units; no client can turn it off.
    package var allowsForSlew: Bool

    /// The part of the allowance that every client subtracts, whatever its drift factor.
    package static let slewOnly = DriftBound(partsPerMillion: 0, constant: .zero)

    package init(partsPerMillion: Int64 = 10_000, constant: Nanoseconds = .milliseconds(2), allowsForSlew: Bool = true) {
        self.partsPerMillion = partsPerMillion
        self.constant = constant
        self.allowsForSlew = allowsForSlew
    }

    /// Creates a bound from a drift factor, such as 0.01 for one percent. The factor is rounded up to whole parts per million.
    package init(factor: Double) {
        self.init(partsPerMillion: Int64((factor * 1_000_000).rounded(.up)))
    }

    /// How far two clocks that nobody corrects may drift apart in `span`. Rounded up.
    package func drift(over span: Nanoseconds) -> Nanoseconds {
        // Split at a million so that no product overflows.
        let (millions, rest) = span.count.quotientAndRemainder(dividingBy: 1_000_000)
        return Nanoseconds(millions) * partsPerMillion + Nanoseconds((rest * partsPerMillion + 999_999) / 1_000_000) + constant
    }

    /// How much a node's clock may gain or lose on the client's during `span`, by drift and slewing.
    package func divergence(over span: Nanoseconds) -> Nanoseconds { drift(over: span) + slew(span, dividedBy: 12) }

    /// How much of `ttl` a lease gives up for drift and slewing (C1, C1b).
    package func allowance(for ttl: Nanoseconds) -> Nanoseconds { drift(over: ttl) + slew(ttl, dividedBy: 13) }

    /// How long a lease of `ttl` is valid, counted from its request.
    package func validity(of ttl: Nanoseconds) -> Nanoseconds { ttl - allowance(for: ttl) }

    /// The end of a lease's validity.
    ///
    /// `start` must be read before the first byte of the lease's requests is written, so that the time until the votes
    /// arrive is subtracted too (Protocol.md#time).
    package func validUntil(start: Instant, ttl: Nanoseconds) -> Instant { start + validity(of: ttl) }

    /// The inverse of `validity(of:)`: a ttl in whole milliseconds whose validity is at least `validity`. It is at most
    /// 2 ms longer than necessary.
    package func ttl(covering validity: Nanoseconds) -> Nanoseconds {
        // A common denominator of the thirteenth and the parts per million.
        let whole: Int128 = 13_000_000
        let validShare = whole - 13 * Int128(partsPerMillion) - (allowsForSlew ? 1_000_000 : 0)
        // The allowance has two terms that are rounded up to the nanosecond.
        let needed = Int128((validity + constant).count) + 2
        let exact = Nanoseconds(Int64(clamping: needed * whole / max(validShare, 1)))
        return .milliseconds(exact.wholeMilliseconds + 1)
    }

    private func slew(_ span: Nanoseconds, dividedBy divisor: Int64) -> Nanoseconds {
        allowsForSlew ? (span + Nanoseconds(divisor - 1)) / divisor : .zero
    }
}
