package import RedlockCore
import RedlockNode

/// Decides whether a waiting lease asks for a reservation, or for a direct handover (Protocol.md#reservations).
///
/// A reservation limits what a frozen waiter costs the others, but its claim takes a round trip. A lock that is held for only
/// a few round trips would lose up to half of its rate. So a client whose last hold of a lock was *brief* asks for the full
/// ttl at once.
package struct HandoverPolicy {
    /// A frozen waiter delays the others for this long, and for the 1.5 s in which the next one renews its queue entry.
    package static let reservationTTL = Nanoseconds.seconds(2)
    private static let roundTripsOfBriefHold: Int64 = 10
    /// What a round trip may usually take under load, however near the nodes are.
    private static let busyRoundTrip = Nanoseconds.milliseconds(1)
    /// The most locks that are remembered. Forgetting one costs its next handover a round trip.
    private static let capacity = 1_024

    /// The locks whose last hold was brief, each with the longest hold that counts as brief.
    private var briefLocks: [LockKey: Nanoseconds] = [:]
    /// On a node that fails over, every handover must be claimed (F4), so a reservation costs nothing.
    private let claimsAnyway: Bool

    init(_ configuration: ValidatedConfiguration) { claimsAnyway = configuration.endpoints.contains { $0.failover != nil } }

    func usesReservation(_ record: LeaseRecord) -> Bool {
        switch record.role {
        case .lock: claimsAnyway || briefLocks[record.key] == nil
        // A call waits for several permits at once, and only while they are released rarely.
        case .permit: true
        // The turnstile's own ttl is short.
        case .turnstile: false
        }
    }

    /// Records a hold that has ended.
    ///
    /// - Parameters:
    ///   - roundTrip: how long the lease's last queue entry took; zero if it has not waited at the nodes.
    ///   - best: the round trip without any stall. It bounds `roundTrip`, or one slow reply would make a long hold brief.
    mutating func recordHold(of key: LockKey, lasting length: Nanoseconds, roundTrip: Nanoseconds, atBest best: Nanoseconds) {
        let costOfClaim = min(roundTrip, max(best * 2, Self.busyRoundTrip))
        guard let limit = costOfClaim > .zero ? costOfClaim * Self.roundTripsOfBriefHold : briefLocks[key] else { return }
        if briefLocks.count == Self.capacity { briefLocks.removeAll(keepingCapacity: true) }
        briefLocks[key] = length <= limit ? limit : nil
    }
}
