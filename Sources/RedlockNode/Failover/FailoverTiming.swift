package import RedlockCore

/// The time bounds of the failover rules, derived from the client's settings (Protocol.md#nodes-that-fail-over).
package struct FailoverTiming: Sendable {
    private static let longestLookupValidity = Nanoseconds.seconds(5)

    /// W: how long votes count after the start of a lookup that found their server (F1).
    package let lookupValidity: Nanoseconds
    /// X: how long a former primary's votes may still count after a new term began, on the new primary's clock.
    package let overlap: Nanoseconds
    /// X + Q: how long a new term grants no locks, on its server's clock (F3).
    package let pause: Nanoseconds
    private let drift: DriftBound

    /// Derives the bounds for one node.
    ///
    /// - Parameters:
    ///   - delay: D, how long a lookup may still lead to a former primary.
    ///   - longestLock: Q, the longest time that any client's lock can last.
    package init(delay: Nanoseconds, longestLock: Nanoseconds, drift: DriftBound) {
        self.drift = drift
        lookupValidity = min(Self.longestLookupValidity, longestLock / 4)
        let trueOverlap = lookupValidity + delay
        overlap = trueOverlap + drift.divergence(over: trueOverlap)
        pause = overlap + longestLock
    }

    /// How often a client reads the term marker.
    var pollInterval: Nanoseconds { lookupValidity / 5 }

    /// The age at which a lookup is repeated. The rest of its validity allows for slow and failed lookups.
    var refreshAge: Nanoseconds { lookupValidity / 4 }

    /// The longest time that can pass on the client's clock while a slow server clock advances by `span` (F1b).
    func clientTime(forServerTime span: Nanoseconds) -> Nanoseconds {
        guard span > .zero else { return .zero }
        let slew = (span + Nanoseconds(10)) / 11
        return span + slew + drift.drift(over: span * 3)
    }

    /// How old the term's latest lookup may be, on the server's clock, for a new replication id to continue the term (F4b).
    var renameWindow: Nanoseconds {
        var window = lookupValidity
        while clientTime(forServerTime: window) > lookupValidity { window = window * 3 / 4 }
        return window
    }
}
