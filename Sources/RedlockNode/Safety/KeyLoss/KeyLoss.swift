package import RedlockCore

/// An event in which a running server may have lost locks, so that it grants no new locks for one quarantine.
package struct KeyLoss: Hashable, Sendable {
    /// The raw value is the name in JSON and in metrics.
    package enum Cause: String, Hashable, Sendable, CaseIterable {
        case eviction
        /// `FLUSHALL`, `FLUSHDB`, `SWAPDB`, or anything else that has deleted the `IntactMarker`.
        case flush
        /// `CONFIG RESETSTAT` has erased the statistics that would show an eviction or a flush.
        case statisticsReset = "statistics_reset"

        var pauseCause: PauseCause {
            switch self {
            case .eviction: .eviction
            case .flush: .flush
            case .statisticsReset: .statisticsReset
            }
        }

        /// The rest of a sentence that begins with "the node is paused:", with the remedy.
        package var detail: String { pauseCause.detail }
    }

    package let cause: Cause
    /// The latest instant at which the keys can have been lost.
    let latestAt: Instant
}

/// The pause of a server that has lost keys, for tools, logs and metrics.
package struct KeyLossPause: Hashable, Sendable {
    package let cause: KeyLoss.Cause
    /// The time until the server votes, unless it loses more keys. Nil if no client has recorded the loss yet: the pause then
    /// begins when the first client connects.
    package let timeLeft: Nanoseconds?

    package init(cause: KeyLoss.Cause, timeLeft: Nanoseconds?) {
        self.cause = cause
        self.timeLeft = timeLeft
    }
}
