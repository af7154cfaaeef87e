// The arithmetic of `Instant` and `Nanoseconds` is inlinable, because other modules could not inline it otherwise. Around
// a call that it cannot see into, the compiler also copies every large value that the caller is reading.

/// A point on a monotonic clock that counts suspended time, in nanoseconds since an arbitrary origin.
///
/// Nothing in this target reads a clock; instants are handed in (Protocol.md#time). Two instants can be compared only if they come
/// from the same clock of the same machine.
@usableFromInline
package struct Instant: Hashable, Comparable, Sendable {
    @usableFromInline package var nanoseconds: Int64

    @inlinable package init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }

    @inlinable package static func == (a: Instant, b: Instant) -> Bool { a.nanoseconds == b.nanoseconds }
    @inlinable package static func < (a: Instant, b: Instant) -> Bool { a.nanoseconds < b.nanoseconds }
    @inlinable package static func > (a: Instant, b: Instant) -> Bool { a.nanoseconds > b.nanoseconds }
    @inlinable package static func <= (a: Instant, b: Instant) -> Bool { a.nanoseconds <= b.nanoseconds }
    @inlinable package static func >= (a: Instant, b: Instant) -> Bool { a.nanoseconds >= b.nanoseconds }

    @inlinable package static func + (a: Instant, b: Nanoseconds) -> Instant { Instant(nanoseconds: a.nanoseconds.saturatingSum(b.count)) }

    @inlinable package static func - (a: Instant, b: Nanoseconds) -> Instant {
        Instant(nanoseconds: a.nanoseconds.saturatingDifference(b.count))
    }

    @inlinable package static func - (a: Instant, b: Instant) -> Nanoseconds {
        Nanoseconds(a.nanoseconds.saturatingDifference(b.nanoseconds))
    }

    /// An instant later than any that a clock returns, used for "never".
    @inlinable package static var distantFuture: Instant { Instant(nanoseconds: .max) }
    @inlinable package static var distantPast: Instant { Instant(nanoseconds: .min) }
}

/// A span of time in whole nanoseconds. Arithmetic saturates, so no duration can cause a trap.
@usableFromInline
package struct Nanoseconds: Hashable, Comparable, Sendable {
    @usableFromInline package var count: Int64

    @inlinable package init(_ count: Int64) { self.count = count }

    @inlinable package static var zero: Nanoseconds { Nanoseconds(0) }
    @inlinable package static func milliseconds(_ count: Int64) -> Nanoseconds { Nanoseconds(count.saturatingProduct(1_000_000)) }
    @inlinable package static func seconds(_ count: Int64) -> Nanoseconds { Nanoseconds(count.saturatingProduct(1_000_000_000)) }

    @inlinable package static func == (a: Nanoseconds, b: Nanoseconds) -> Bool { a.count == b.count }
    @inlinable package static func < (a: Nanoseconds, b: Nanoseconds) -> Bool { a.count < b.count }
    @inlinable package static func > (a: Nanoseconds, b: Nanoseconds) -> Bool { a.count > b.count }
    @inlinable package static func <= (a: Nanoseconds, b: Nanoseconds) -> Bool { a.count <= b.count }
    @inlinable package static func >= (a: Nanoseconds, b: Nanoseconds) -> Bool { a.count >= b.count }

    @inlinable package static func + (a: Nanoseconds, b: Nanoseconds) -> Nanoseconds { Nanoseconds(a.count.saturatingSum(b.count)) }
    @inlinable package static func - (a: Nanoseconds, b: Nanoseconds) -> Nanoseconds { Nanoseconds(a.count.saturatingDifference(b.count)) }
    @inlinable package static func * (a: Nanoseconds, b: Int64) -> Nanoseconds { Nanoseconds(a.count.saturatingProduct(b)) }

    @inlinable package static func / (a: Nanoseconds, b: Int64) -> Nanoseconds {
        let (quotient, overflow) = a.count.dividedReportingOverflow(by: b)
        return Nanoseconds(overflow ? (b == 0 ? 0 : .max) : quotient)
    }

    /// The span in whole milliseconds, rounded down, as Redis expects it.
    @inlinable package var wholeMilliseconds: Int64 { count / 1_000_000 }
}

extension Nanoseconds: CustomStringConvertible {
    /// The span in the largest unit that needs no fraction: `10 s`, `500 ms`, `1500 µs`, `7 ns`.
    @usableFromInline package var description: String {
        for (size, unit) in [(Int64(1_000_000_000), "s"), (1_000_000, "ms"), (1_000, "µs")] where count % size == 0 {
            return "\(count / size) \(unit)"
        }
        return "\(count) ns"
    }
}

extension Nanoseconds {
    /// Converts a `Duration` to nanoseconds, dropping any fraction of a nanosecond and clamping to about ±292
    /// years.
    package init(_ duration: Duration) {
        let (seconds, attoseconds) = duration.components
        self.init(seconds.saturatingProduct(1_000_000_000).saturatingSum(attoseconds / 1_000_000_000))
    }

    package var duration: Duration { .nanoseconds(count) }
}

extension Int64 {
    @inlinable func saturatingSum(_ other: Int64) -> Int64 {
        let (sum, overflow) = addingReportingOverflow(other)
        return overflow ? (other > 0 ? .max : .min) : sum
    }

    @inlinable func saturatingDifference(_ other: Int64) -> Int64 {
        let (difference, overflow) = subtractingReportingOverflow(other)
        return overflow ? (other < 0 ? .max : .min) : difference
    }

    @inlinable func saturatingProduct(_ other: Int64) -> Int64 {
        let (product, overflow) = multipliedReportingOverflow(by: other)
        return overflow ? ((self < 0) == (other < 0) ? .max : .min) : product
    }
}
