import RedlockCore

/// The calls of a history, and the facts with which their answers are compared.
struct GroundTruth {
    let settings: RunSettings
    let availability: Availability
    /// The availability without `RunSettings.jitter`, which may cost one attempt, but leaves no key and delays nothing by seconds.
    let lastingAvailability: Availability
    /// When each process was frozen, or was recovering from that.
    let pauses: Pauses
    let calls: [Call]

    /// Nil if the history does not tell its settings.
    init?(_ operations: [Operation]) {
        guard let settings = RunSettings(recordedIn: operations) else { return nil }
        self.settings = settings
        availability = Availability(operations, settings)
        lastingAvailability = settings.jitter == nil ? availability : Availability(operations.withoutJitter(settings), settings)
        pauses = Pauses(History(operations), grace: settings.recovery)
        calls = Call.all(in: operations)
    }

    /// Whether a call ended in an outage that its client has had the time to notice.
    ///
    /// An outage can pass from one node to another. The client then sees the first node return, and needs that time again to
    /// notice the second. That excuses only a call in the client's local queue, which asks no node
    /// (Guarantees.md#inexact-answers).
    ///
    /// For example, there are two nodes, and node 1 is stalled. Just before node 1 recovers, the client is partitioned from node 2,
    /// and briefly believes that the outage is over. A queued call that times out at that moment throws `contended`, although the
    /// lock has no holder and a quorum was never available during the call's wait.
    fileprivate func mustKnowOfOutage(atEndOf call: Call, leases: [Int: HeldLease]) -> Bool {
        let view = availability[call.process]
        let timeToNotice = call.endedAt - settings.detection...call.endedAt
        guard view.outages.gaps(in: timeToNotice).isEmpty else { return false }
        let nodesDownThroughout = view.downtimes.count { $0.gaps(in: timeToNotice).isEmpty }
        return nodesDownThroughout >= settings.blockingNodes || !mayHaveEndedInLocalQueue(call, leases: leases)
    }

    private func mayHaveEndedInLocalQueue(_ call: Call, leases: [Int: HeldLease]) -> Bool {
        guard call.joinsLocalQueue else { return false }
        let forSameLock = calls.filter { $0.id != call.id && $0.resources.contains(where: call.resources.contains) }
        let queued = forSameLock.filter { $0.process == call.process && $0.joinsLocalQueue }
        let ahead = queued.filter { $0.startedAt <= call.startedAt && $0.interval.contains(call.endedAt) }
        guard let first = ahead.first else { return false }
        guard call.isShared else { return true }
        // Readers ask the nodes together, and queue behind each other only after a writer has blocked them.
        let timeInQueue = first.startedAt...call.endedAt
        return forSameLock.contains { !$0.isShared && timeOfBlocking(by: $0, leases: leases).overlaps(timeInQueue) }
    }

    /// When a call or its keys may have blocked other calls.
    private func timeOfBlocking(by call: Call, leases: [Int: HeldLease]) -> Intervals.Interval {
        let endsOfLeases = call.leases.map { leases[$0]?.endedAt ?? .distantFuture }
        let end = endsOfLeases.reduce(call.interval.upperBound, max)
        return (call.startedAt...end).extended(by: max(settings.keyLifetime, .zero))
    }
}

extension RunSettings {
    /// Nil if the history does not tell its settings.
    init?(recordedIn operations: [Operation]) {
        let configured = operations.lazy.compactMap { if case .configured(let settings) = $0.what { settings } else { nil } }
        guard let settings = configured.first else { return nil }
        self = settings
    }
}

/// Whether what callers are told is true, and comes in time.
extension Checker {
    /// Nil, `contended` and "all permits are taken" need a holder, or a client ahead that gets the lock (see `Claims`).
    ///
    /// The claim must fall into the last seconds of the call. A call for several locks needs a claim on one of them, and a call for a
    /// permit needs one on each permit. Refusals are not judged while stray keys may block a quorum; a failed minority is no such excuse.
    /// In an outage that the client has had the time to notice, `contended` is wrong whoever holds the lock. A quorum of grants that
    /// a rival could not count looks like a holder (`TieExcuses.hasMetUncountedHold`).
    static let contention = Checker("contended has a holder", isLiveness: true, needs: [.callWithoutStrayKeys]) { search, truth in
        let detection = truth.settings.detection
        let claims = Claims(truth.calls, leases: search.byID, truth.settings)
        for call in truth.calls where call.isJudged && call.outcome == .refused("contended") {
            if truth.mustKnowOfOutage(atEndOf: call, leases: search.byID) {
                search.found("lease \(call.id) was refused as contended, although no quorum could vote", at: call.endedAt, call.id)
                continue
            }
            let window = call.interval.suffix(lasting: detection)
            if truth.lastingAvailability.strayKeys.overlaps(window) { continue }
            let free = call.resources.filter { !claims.isClaimed($0, in: window, against: call) }
            guard let resource = free.first, call.wantsPermit || free.count == call.resources.count else { continue }
            if TieExcuses(search.operations)?.hasMetUncountedHold(call) == true { continue }
            search.found("lease \(call.id) was refused as contended, although nobody had or got \(resource)", at: call.endedAt, call.id)
        }
    }

    /// `unreachable` needs a missing quorum: at some time during the call's last two attempts, too many nodes were impaired, recovering or
    /// quarantined for its process, or the process was paused. An outage that ended earlier is no reason.
    static let reachability = Checker("unreachable lacks a quorum", isLiveness: true, needs: [.callWithQuorum]) { search, truth in
        for call in truth.calls where call.isJudged && call.outcome == .refused("unreachable") {
            if truth.availability[call.process].doubts.overlaps(call.interval.suffix(lasting: truth.settings.overtime)) { continue }
            search.found("lease \(call.id) was refused as unreachable, although a quorum could vote", at: call.endedAt, call.id)
        }
    }

    /// A call does not report a tie if one lease has held its lock all the time, on however few of the living nodes. Calls
    /// that may not have heard a quorum are not judged.
    static let falseTies = Checker("a tie has no holder", isLiveness: true, needs: [.callWithQuorum]) { search, truth in
        for call in truth.calls where call.isJudged && call.outcome == .refused("tied") && call.resources.count == 1 {
            if truth.availability[call.process].doubts.overlaps(call.interval) { continue }
            let holder = search.leases.first {
                $0.resource == call.resources[0] && $0.grantedAt <= call.startedAt && $0.reliedOnUntil >= call.endedAt
            }
            guard let holder else { continue }
            search.found("lease \(call.id) was refused as tied, although lease \(holder.id) had the lock", at: call.endedAt, call.id)
        }
    }

    /// A call does not give up before its time, and returns within two attempts after it.
    ///
    /// Its time is `waiting`. With `waitingForNodes`, that is the time for `unreachable`, outages do not count as waiting, and the call
    /// outlasts none of them by more than that time. Pauses of the process never count. `tryAcquire` has no waiting time, except for its
    /// turn while the nodes are in doubt. A call may give up early as `unreachable` if a quarantine or pause may outlast it.
    static let punctuality = Checker("calls keep their time", isLiveness: true, needs: [.answers]) { search, truth in
        for call in truth.calls where call.hasJudgedAnswer {
            let took = call.interval.length
            let least = call.shortestDuration(truth.settings, truth.availability[call.process])
            let most = call.longestDuration(truth.settings, truth.availability[call.process])
            // The process measures time with a clock that may be off by a hundredth.
            if took < least - least / 100 - truth.settings.slack {
                search.found(
                    "lease \(call.id) gave up after \(took.milliseconds) ms, and had \(least.milliseconds) ms to wait", at: call.endedAt,
                    call.id)
            } else if took > most + most / 100 {
                search.found(
                    "the call for lease \(call.id) took \(took.milliseconds) ms, and its limit was \(most.milliseconds) ms",
                    at: call.endedAt,
                    call.id)
            }
        }
    }

    /// `Redlock.outage` follows the truth: it is not nil for longer than a few seconds of an outage, and not set for longer than a few
    /// seconds in which a quorum certainly serves.
    static let readiness = Checker("outage follows the nodes", isLiveness: true, needs: [.outageReports, .certainty]) { search, truth in
        for (report, until) in search.outagePeriods {
            let view = truth.lastingAvailability[report.process]
            let isReady = report.what == .reportsReady
            let wrong = isReady ? view.outages.parts(in: report.at...until) : view.doubts.gaps(in: report.at...until)
            guard let period = wrong.first(where: { $0.length > truth.settings.detection }) else { continue }
            let lie = isReady ? "no outage, although no quorum could vote" : "an outage, although a quorum could vote"
            search.found(
                "for \(period.length.milliseconds) ms, process \(report.process) reported \(lie)",
                at: period.lowerBound + truth.settings.detection)
        }
    }
}

extension Need {
    fileprivate static let answers = againstTruth(lack: "no call with known limits was answered") { _, truth in
        truth.calls.contains(where: \.hasJudgedAnswer)
    }

    fileprivate static let callWithQuorum = againstTruth(lack: "a fault or a stall was near every call") { _, truth in
        truth.calls.contains { call in
            call.hasJudgedAnswer && call.resources.count == 1 && !truth.availability[call.process].doubts.overlaps(call.interval)
        }
    }

    fileprivate static let callWithoutStrayKeys = againstTruth(lack: "every call may have met keys of a fault or a stall") { _, truth in
        truth.calls.contains { $0.hasJudgedAnswer && !truth.lastingAvailability.strayKeys.overlaps($0.interval) }
    }

    fileprivate static let certainty = againstTruth(lack: "no quorum or outage was certain for long enough") { search, truth in
        search.outagePeriods.contains { report, until in
            let view = truth.lastingAvailability[report.process]
            let certain = view.outages.parts(in: report.at...until) + view.doubts.gaps(in: report.at...until)
            return certain.contains { $0.length > truth.settings.detection }
        }
    }
}

extension Search {
    /// Each value of a process's `Redlock.outage`, and until when it stood.
    fileprivate var outagePeriods: [(report: Operation, until: Instant)] {
        var latest: [Int: Operation] = [:]
        var periods: [(report: Operation, until: Instant)] = []
        for operation in operations {
            let isReport = operation.what == .reportsOutage || operation.what == .reportsReady
            guard isReport || operation.what == .died || operation.what == .shutsDown else { continue }
            if let report = latest.removeValue(forKey: operation.process) { periods.append((report, operation.at)) }
            if isReport { latest[operation.process] = operation }
        }
        periods += latest.sorted { $0.key < $1.key }.map { ($0.value, history.end) }
        return periods.filter { $0.report.at < $0.until }
    }
}

extension Call {
    fileprivate var hasJudgedAnswer: Bool { isJudged && outcome != .unknown }

    /// How long the call must have lasted to end as it did.
    fileprivate func shortestDuration(_ settings: RunSettings, _ view: Availability.View) -> Nanoseconds {
        switch outcome {
        case .refused("contended"), .refused("tied"):
            return waiting ?? .zero
        case .refused("unreachable"):
            let limit = settings.waitingForNodes ?? waiting ?? .zero
            let rest = min(endedAt, startedAt + limit)...startedAt + limit
            // A node that fails over can pause without a restart.
            let pauses = settings.failoverOverlap == nil ? view.quarantines : view.doubts
            return pauses.gaps(in: rest).isEmpty ? .zero : limit
        default:
            return .zero
        }
    }

    /// How long the call may have lasted.
    fileprivate func longestDuration(_ settings: RunSettings, _ view: Availability.View) -> Nanoseconds {
        let turn = view.doubts.overlaps(interval) ? settings.waiting : .zero
        // Each of the last requests of such a call may run into its own timeout. That takes
        // at most 17 attempt timeouts, and fewer for a permit:
        // * ½ of overtime for the whole call.
        // * 2⅛ for each of four rounds: the one under way, one for all locks, and after a tie, one for a single lock and one for the rest.
        // * 1 for each of three rollbacks: after the first two rounds, and at the end.
        // * 5 for three tries to RAISE all locks to one fencing token, with an extension before each retry.
        let hasSlowRequests = (wantsPermit || resources.count > 1) && view.doubts.overlaps(interval)
        let overtime = hasSlowRequests ? settings.attemptTimeout * 17 + settings.slack : settings.overtime
        let limit = (waiting ?? turn) + overtime + settings.allowanceForDistance
        guard let waitingForNodes = settings.waitingForNodes else { return limit + view.pauses.length(in: interval) }
        // An outage that began before the call may have been noticed already.
        let endsOfPatience = view.outages.parts(in: startedAt - settings.detection...interval.upperBound).compactMap { outage in
            let end = max(outage.lowerBound + settings.detection, startedAt) + waitingForNodes + settings.overtime
            return end < outage.upperBound ? end - startedAt : nil
        }
        return min(limit + view.doubts.length(in: interval), endsOfPatience.first ?? Nanoseconds(.max))
    }
}
