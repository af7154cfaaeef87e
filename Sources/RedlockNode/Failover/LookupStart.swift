import RedlockCore

/// When a lookup of the primary began, which limits how long the primary's votes count (rule F1).
///
/// A lookup is as old as the oldest thing that it relies on. That may be a DNS query which an earlier connection began,
/// and whose answer is about the name at that time (`SharedQueries`).
struct LookupStart {
    private(set) var instant: Instant
    private var isOfEarlierDNSQuery = false

    /// - Parameter instant: a reading of the clock from before the lookup's first connection was opened.
    init(at instant: Instant) { self.instant = instant }

    mutating func rely(onDNSQueryStartedAt queryStart: Instant) {
        guard queryStart < instant else { return }
        instant = queryStart
        isOfEarlierDNSQuery = true
    }

    /// The time that the `TermMarker` may show for this lookup (rule F1b); zero, which proves nothing, if the lookup relies on
    /// a DNS query that may be older than `serverTime`.
    ///
    /// - Parameter serverTime: a time of the server that was received before the lookup's first connection was opened.
    func sharedTime(after serverTime: Nanoseconds) -> Nanoseconds { isOfEarlierDNSQuery ? .zero : serverTime }

    /// Throws if a DNS answer was so late that the lookup has expired. Such a lookup may have found a former primary, and
    /// must not start that server's pause.
    func requireTimelyDNS(validity: Nanoseconds, at now: Instant) throws(NodeFault) {
        guard isOfEarlierDNSQuery, now >= instant + validity else { return }
        throw NodeFault(
            .notConnected,
            "has a name that the DNS took more than \(validity) to resolve, so the result may be out of date; "
                + "check the name servers of this machine")
    }
}
