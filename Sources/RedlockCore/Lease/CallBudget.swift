/// How long a call may wait: for a lock's holder, and for the end of an outage.
///
/// By default, there is one limit, and an outage uses it up like any other wait. With `waitingForNodes`, there are two:
/// the wait for the holder is suspended during an outage, and each outage may last for `waitingForNodes`. `giveUpAt` is
/// always the end of whichever limit is running.
///
/// For example, with `waiting` 10 s and `waitingForNodes` 3 s, an outage from 4 s to 6 s moves `giveUpAt` to 7 s, and
/// then to 12 s. A second outage may again last 3 s.
///
/// Only `LeaseMachine` waits for a quorum. A call that makes several lock requests lends its budget to each of them
/// and takes it back afterwards, so that an outage which spans several requests counts as one.
///
/// These events postpone the deadline. T is the attempt timeout, or half the TTL if that is less. A call that does not wait
/// begins with a deadline of T.
///
/// | When | By how much | Where |
/// |---|---|---|
/// | The first attempt loses answers | To the end of that attempt | `continueWithoutQuorum` |
/// | The wait for a holder ends | By T, unless the row above has applied | `stopWaiting` |
/// | A call that does not wait is first refused | To T after its attempt began | `continueAfterRefusal` |
/// | Such a call first leaves out busy nodes | The same | `leaveTimeToAskBusyNodes` |
/// | The first probe for a holder begins | To ½ T from then | `probeHolders` |
/// | A round of that probe finds no holder | To 16 round trips or ⅛ T from then; with the row above, by at most ⅞ T | `endRound` |
/// | 16 round trips to one of several nodes exceed 2 T | That limit of ⅞ T grows by the excess, up to 2 T | `allowanceForDistance` |
/// | A set or a call for a permit gets its turn | By at most ½ T, and a tenth of `waiting`, in all | `allowOvertime` |
/// | An outage begins, with `waitingForNodes` | To that limit, and at least T if connections have just broken | `beginOutage` |
/// | That outage ends | By its length, and for a lock request to at least T from then | `endOutage` |
///
/// So a call for one lock exceeds `waiting` by at most 2 T: T from the first two rows, ⅞ T for its probes, and ⅛ T for the
/// stragglers of its last attempt. Its overtime in the nodes' queues does not move the deadline, and falls within the first T.
/// Guarantees.md#how-long-a-call-can-take adds distance, outages, clock steps, a postponed first attempt, and the second round
/// for a fencing token.
package struct CallBudget: Hashable, Sendable {
    /// An outage, as one call has seen it.
    package struct Outage: Hashable, Sendable {
        package let since: Instant
        fileprivate var giveUpAt: Instant
    }

    /// How long a call still takes once it is known to be hopeless. A caller that retries at once would otherwise spin.
    package static let timeToAbandon = Nanoseconds.milliseconds(100)

    /// The end of the wait for the holder, if the current outage took no time.
    private var waitEndsAt: Instant
    /// By how much `allowOvertime` has postponed that end.
    package private(set) var overtime = Nanoseconds.zero
    /// In a loan, the deadline of the call that has lent it.
    private var lenderGivesUpAt = Instant.distantPast
    /// When the call gives up because the outage will outlast it; `distantFuture` unless that is known.
    private var abandonedAt = Instant.distantFuture
    /// The total length of the outages that are over.
    package private(set) var timeInOutages = Nanoseconds.zero
    /// The instant up to which `timeInOutages` counts. An outage can be reported to end before it, and then both move
    /// back by the same amount, so that their next update is still right.
    private var lastOutageEnd = Instant.distantPast
    /// How long each outage may last; nil if outages use up the wait for the holder.
    package private(set) var waitingForNodes: Nanoseconds?
    /// The current outage. Always nil without `waitingForNodes`.
    package private(set) var outage: Outage?

    package init(giveUpAt: Instant, waitingForNodes: Nanoseconds? = nil) {
        waitEndsAt = giveUpAt
        self.waitingForNodes = waitingForNodes
    }

    /// The call's deadline, unless an outage begins or ends before it.
    package var giveUpAt: Instant { min(outage?.giveUpAt ?? waitEndsAt, abandonedAt) }

    /// Whether the deadline was brought forward, because the outage will outlast the call.
    package var isAbandoned: Bool { abandonedAt < .distantFuture }

    /// How much longer the call may wait for the holder.
    package func waiting(at now: Instant) -> Nanoseconds { max(waitEndsAt - (waitSuspendedAt ?? now), .zero) }

    /// Since when the wait for the holder is suspended; nil outside an outage.
    ///
    /// A call that gets answers takes an outage to be over, and may then learn from its client that the same outage goes on.
    /// The part that the call has seen already must not prolong its wait again.
    private var waitSuspendedAt: Instant? { outage.map { max($0.since, lastOutageEnd) } }

    /// Postpones the call's deadline to `instant`, unless it is later already.
    package mutating func giveUp(notBefore instant: Instant) {
        guard instant > outage?.giveUpAt ?? waitEndsAt else { return }
        if outage == nil {
            waitEndsAt = instant
        } else {
            outage?.giveUpAt = instant
        }
    }

    // MARK: Outages

    /// Suspends the wait for the holder, and starts the limit for the outage. An outage that is known already keeps its
    /// start. Does nothing without `waitingForNodes`.
    ///
    /// - Parameter minimum: the least time that the outage gets, whatever the limit.
    package mutating func beginOutage(since: Instant, allowing minimum: Nanoseconds = .zero) {
        guard let waitingForNodes else { return }
        let since = outage?.since ?? since
        outage = Outage(since: since, giveUpAt: since + max(waitingForNodes, minimum))
    }

    /// Brings the deadline forward if the current outage is known to last until after it.
    package mutating func abandon(ifOutageLastsUntil end: Instant, at now: Instant) {
        guard !isAbandoned, end > outage?.giveUpAt ?? max(waitEndsAt, lenderGivesUpAt) else { return }
        abandonedAt = now + Self.timeToAbandon
    }

    /// Resumes the wait for the holder. Does nothing outside an outage.
    ///
    /// - Parameter minimum: the least time that is left for that wait.
    package mutating func endOutage(at now: Instant, leaving minimum: Nanoseconds = .zero) {
        abandonedAt = .distantFuture
        guard let since = waitSuspendedAt else { return }
        outage = nil
        lastOutageEnd = now
        timeInOutages = timeInOutages + (now - since)
        waitEndsAt = max(waitEndsAt + (now - since), now + minimum)
    }

    /// Drops the separate limit for outages, because the caller's service is shutting down.
    package mutating func stopWaitingForNodes(at now: Instant) {
        endOutage(at: now)
        waitingForNodes = nil
    }

    // MARK: Calls with several requests

    /// The budget of one of the call's lock requests, which begins `now`, may wait `waiting` for a holder, and goes on
    /// with the call's outage.
    package func lend(waiting: Nanoseconds, at now: Instant) -> CallBudget {
        var loan = self
        loan.lenderGivesUpAt = giveUpAt
        loan.waitEndsAt = (waitSuspendedAt ?? now) + waiting
        // The outage may be over, so the request gets its attempt even if the limit is used up.
        loan.giveUp(notBefore: now)
        return loan
    }

    /// Postpones the deadline so that the call's next request may wait for `limit`. All such postponements of one call add up to
    /// at most `limit`, so a later request may get less.
    ///
    /// Under overload, a call gets the first lock of its set, or its turn for a permit, only at its deadline. Without time
    /// to wait for the rest, it would give that back unused.
    package mutating func allowOvertime(upTo limit: Nanoseconds, at now: Instant) {
        let extra = min(now + limit - waitEndsAt, limit - overtime)
        guard extra > .zero else { return }
        overtime = overtime + extra
        waitEndsAt = waitEndsAt + extra
    }

    /// Adopts the outages that a lock request has seen. Of concurrent requests, the one that has spent the most time in
    /// outages counts, so that no time counts twice.
    package mutating func takeBack(_ loan: CallBudget) {
        guard loan.timeInOutages >= timeInOutages else { return }
        waitEndsAt = waitEndsAt + (loan.timeInOutages - timeInOutages)
        timeInOutages = loan.timeInOutages
        lastOutageEnd = loan.lastOutageEnd
        outage = loan.outage
    }
}
