package import RedlockCore

/// The rates of a busy lock before and after a stall of its servers.
package struct StallRecovery {
    /// How long after a stall the lock must be back at half of its former rate.
    package static let limit = Nanoseconds.seconds(10)
    /// The time over which a rate is measured: up to the stall, and up to the `limit`.
    static let window = Nanoseconds.seconds(5)

    /// Grants per second.
    let rateBefore, rateAfter: Double

    init(grants: [Instant], stall: ClosedRange<Instant>) {
        func rate(until end: Instant) -> Double {
            let count = grants.count { $0 >= end - Self.window && $0 < end }
            return Double(count * 1_000) / Double(Self.window.wholeMilliseconds)
        }
        rateBefore = rate(until: stall.lowerBound)
        rateAfter = rate(until: stall.upperBound + Self.limit)
    }

    /// How the lock has fallen short; nil if it has recovered.
    var fault: String? {
        if rateBefore == 0 { return "the lock stood still even before the stall" }
        guard rateAfter * 2 < rateBefore else { return nil }
        return "the lock fell from \(rateBefore) to \(rateAfter) grants per second; half must be back within \(Self.limit)"
    }
}

extension Checker {
    /// Clients do not keep servers slow once a stall is over. Judges only runs that record a stall under a steady demand.
    static let recovery = Checker("locks resume after a stall", isLiveness: true, needs: [.steps, .stalls]) { search in
        guard let start = search.operations.first(where: { $0.what == .stallBegins })?.at,
            let end = search.operations.first(where: { $0.what == .stallEnds && $0.at >= start })?.at
        else { return }
        let recovery = StallRecovery(grants: search.leases.map(\.grantedAt), stall: start...end)
        if let fault = recovery.fault { search.found(fault, at: end) }
    }
}
