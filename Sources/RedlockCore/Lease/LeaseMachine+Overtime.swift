/// Leaving the nodes' queues at the end of a wait (Protocol.md#overload).
///
/// **Problem.** If more calls arrive than a lock can serve, the oldest call is always about to give up. A handover to it
/// crosses its withdrawal, and the lock is idle until that arrives. By then, the next call is leaving too.
///
/// **Idea.** A call that is in the nodes' queues at its deadline stays there for a random *overtime* of many round trips.
/// Most calls draw a short one, so the oldest call is usually one that has drawn a long one, and has time left for the
/// handover. The same overtime for all would only move the deadline. The entry is an ordinary one, so safety is not concerned.
///
/// **Example.** The round trip is 4 ms, and every millisecond a call reaches its deadline. Without overtime, the oldest call
/// leaves within a millisecond, before a handover can reach it. With up to 250 ms, it has about 20 ms left.
extension LeaseMachine {
    private static let roundTripsOfOvertime: Int64 = 64

    /// The overtime that is enough for a handover, as far as the attempt timeout allows it.
    private var usefulOvertime: Nanoseconds { min(fastestQueueRoundTrip * Self.roundTripsOfOvertime, parameters.attemptTimeout / 2) }

    /// The most overtime of a call with several requests, which waits twice: for its turn, and then for the rest.
    private var limitForWholeCall: Nanoseconds { parameters.overtimeLimit * 2 }

    /// By how much such a call may postpone its deadline when its turn has come.
    package var overtimeAfterTurn: Nanoseconds { min(usefulOvertime, limitForWholeCall) }

    /// The longest overtime that this request may draw.
    private var longestOvertime: Nanoseconds {
        let unused = limitForWholeCall - (parameters.budget?.overtime ?? .zero)
        return min(usefulOvertime, parameters.overtimeLimit, max(unused, .zero))
    }

    /// Draws the call's overtime if its deadline has just come, and returns whether it has.
    mutating func beginOvertimeIfDue(_ step: Step) -> Bool {
        guard overtime == nil, outage == nil, let giveUpAt = parameters.giveUpAt, step.now >= giveUpAt else { return false }
        let expectsHandover = !isInOutage(step) && !lacksQuorum
        let longest = expectsHandover ? longestOvertime : .zero
        let bound = longest.randomPart(using: jitter.next())
        overtime = bound.randomPart(using: jitter.next())
        return true
    }

    /// Whether the lease is in the nodes' queues after its deadline, and is not claiming a handover.
    func isOnlyWaitingInOvertime(_ step: Step) -> Bool {
        guard let kind = queueEntryKind, let giveUpAt = parameters.giveUpAt else { return false }
        return kind != .claim && outage == nil && step.now >= giveUpAt
    }

    /// When the lease withdraws its queue entry. The limit for an outage has no overtime, and a prolonged wait has used it up.
    var leavesQueueAt: Instant {
        let giveUpAt = parameters.giveUpAt ?? .distantFuture
        guard let overtime, outage == nil, !isWaitProlonged else { return giveUpAt }
        return giveUpAt + overtime
    }

    /// Until when a claim may wait for its votes. The rest of the call's two extra attempt timeouts is for finding the holder.
    var latestEndOfClaim: Instant {
        let giveUpAt = parameters.giveUpAt ?? .distantFuture
        return giveUpAt + (isWaitProlonged ? parameters.attemptTimeout / 4 : parameters.attemptTimeout)
    }
}
