import RedlockCore

// The problem: a server that restarted may have forgotten locks that are still held, and would grant them again. Its
// votes are therefore ignored until every such lock has expired (C3). But the only age that a server reports is its
// uptime, a difference of two wall-clock readings, and that is wrong if the clock was stepped in between.
//
// The idea: use the uptime only for want of better knowledge. A client that sees the run id change knows that the
// process is new, and times the quarantine by its own clock. It shares what it knows with clients that connect later,
// through an `AdmissionMark` on the server.
//
// An example: a machine boots with its clock a day behind, starts Redis, and then steps the clock. Redis reports an
// uptime of a day. A client that knew the previous process waits for a whole quarantine all the same, and writes the
// marker `young`, so that new clients wait too.
//
// An uptime that is impossible, such as the Unix time, says nothing by itself, but its growth does. The first client
// stores it in the marker `seen`, and later ones take the difference as the server's age.

/// Tracks from when the votes of the server at one address count, across connections and restarts (Protocol.md#votes).
///
/// A server is quarantined after a restart, after it was a replica, after a large forward step of its clock, and
/// after it has lost keys. On a node that fails over, a term's pause takes the place of the restart quarantine. A pure value.
/// `VoteVerifier` applies the result to single votes.
struct NodeQuarantine {
    /// By how many seconds a restarted server's uptime may exceed the time since the previous process last answered,
    /// and still be believed.
    private static let uptimeToleranceSeconds: Int64 = 2

    /// The length of the restart quarantine; nil if votes count however young the server is.
    private let duration: Nanoseconds?
    /// The longest time that any client's lock can last.
    private var longestLock: Nanoseconds
    private let drift: DriftBound
    /// Whether the configuration has no other node, so that extensions may count during the quarantine (F5).
    private let isOnlyNode: Bool
    /// The current term's `VotingWindow`; nil for a plain node.
    private var termWindow: VotingWindow?
    private var isFirstTerm = false

    /// The server process that answered the latest handshake; nil before the first.
    private(set) var server: ServerIdentity?
    /// When the latest handshake was answered; `distantFuture` before the first. Reading it from `server` would copy that.
    private var handshakeAt = Instant.distantFuture
    /// When the server can no longer have forgotten a lock that is still held. `distantFuture` for a former replica,
    /// which only a restart or an operator can clear.
    private(set) var restartQuarantineEnd = Instant.distantPast
    /// The end of the quarantine after the last restart that this client saw itself, by its own clock.
    private var observedRestartQuarantineEnd = Instant.distantPast
    /// The end of the quarantine after this client saw the replication id of a server change that hides its promotions.
    /// Most such changes are harmless, so the quarantine is not the endless one of a known former replica.
    private var possiblePromotionQuarantineEnd = Instant.distantPast
    /// When that quarantine began, so that `longerPause` can lengthen it afterwards.
    private var possiblePromotionAt: Instant?
    /// When this client last found another server process at this address.
    private var restartObservedAt = Instant.distantPast
    /// Whether the client has left a server because its URL routes to another one, and has not connected again yet.
    private var isRerouting = false
    /// The end of the quarantine after that (C27).
    private var reroutingQuarantineEnd = Instant.distantPast
    /// The pauses that other clients need, and the last client that has lengthened them; nil if this client's own are long enough.
    private var longerPause: (basis: PauseBasis, client: String)? {
        didSet { updateKeyLossPauseLength() }
    }
    /// How long the pause after lost keys lasts. Computing it in `votesFrom` would make each vote copy this large value.
    private var keyLossPauseLength = Nanoseconds.zero
    /// When the restart quarantine ends by `longerPause`. Clients that don't know of it count the server's votes sooner. So, as
    /// after a clock step, the additional time stops only new locks, and a missing key raises doubt.
    private var longerQuarantineEnd = Instant.distantPast
    /// Whether the server lacks a `seen` marker from which later clients could tell its age.
    private var needsSighting = false
    /// The instant since which this client has known the server with the same run id and replication id, and without a clock step.
    private var watchedSince = Instant.distantPast
    /// The last instant at which a server process at this address is known to have run: when the latest answered
    /// request was sent. A process that replaces it must have started later.
    private var lastSeenAlive = Instant.distantPast
    /// A lower bound on how much too high the uptime in the server's latest handshake was, because its clock was stepped.
    private var uptimeOverstatement = Nanoseconds.zero

    /// Detects steps of the server's wall clock.
    private(set) var clock: ClockStepDetector
    /// The sum of the server's clock steps since the latest handshake. Its uptime has shifted by the same amount.
    private var stepsSinceHandshake = Nanoseconds.zero
    /// The recent forward steps of the clock. Kept across restarts: if the locks of the former process survived, they
    /// expire by the clock of the new one.
    private(set) var forwardSteps = ForwardSteps()
    /// Whether the last reading of the server's clock came from the process before a restart, which may have run on
    /// another machine.
    private var isClockOfFormerProcess = false

    /// Detects evictions and flushes.
    var keyLoss: KeyLossDetector

    init(
        quarantine: Nanoseconds?, longestLock: Nanoseconds, drift: DriftBound, isOnlyNode: Bool = false,
        keyLoss: KeyLossDetector = KeyLossDetector(scope: .nothing)
    ) {
        self.keyLoss = keyLoss
        duration = quarantine
        self.isOnlyNode = isOnlyNode
        self.longestLock = longestLock
        self.drift = drift
        clock = ClockStepDetector(drift: drift)
        updateKeyLossPauseLength()
    }

    // MARK: Observations

    /// Updates the quarantine from a new connection's handshake. A changed run id means that the server has restarted.
    mutating func recordHandshake(with server: ServerIdentity) {
        let previous = self.server
        let isSameProcess = previous?.runID == server.runID
        if previous != nil, !isSameProcess {
            restartObservedAt = server.readAt
            observedRestartQuarantineEnd = endOfQuarantine(startingAt: server.readAt)
            isClockOfFormerProcess = true
        }
        if isSameProcess {
            uptimeOverstatement = uptimeOverstatement + stepsSinceHandshake
        } else {
            uptimeOverstatement = overstatedUptime(ofNewProcess: server)
        }
        let isSameData = isSameProcess && previous?.replicationID == server.replicationID
        if !isSameData { watchedSince = server.readAt }
        if isRerouting || (isSameProcess && !isSameData && server.hidesPromotions) {
            // Persistence does not save a replica's keys, so this holds even if the restart quarantine is off.
            possiblePromotionQuarantineEnd = server.readAt + longestLock + drift.drift(over: longestLock * 2)
            possiblePromotionAt = server.readAt
        }
        if isRerouting { reroutingQuarantineEnd = possiblePromotionQuarantineEnd }
        isRerouting = false
        // A server gets a new replication id with its first replica too, and keeps its keys then.
        keyLoss.recordHandshake(with: server, isSameData: isSameData || (isSameProcess && !server.wasReplica))
        needsSighting = Self.lacksSighting(server)
        self.server = server
        handshakeAt = server.readAt
        stepsSinceHandshake = .zero
        lastSeenAlive = server.readAt
        updateRestartQuarantineEnd()
    }

    /// Records that the URL routes to another server while this one still runs (C27). The next connection's server is quarantined
    /// even for extensions, because other clients may still be using the other one.
    mutating func recordRerouting() { isRerouting = true }

    /// Lengthens all pauses to those that `client` needs, including pauses that have just ended (C25). A term's pause is
    /// lengthened by its `TermTracker`.
    ///
    /// - Returns: whether they were shorter.
    mutating func lengthenPauses(toCover basis: PauseBasis, of client: String) -> Bool {
        let current = longerPause?.basis ?? PauseBasis(longestLock: longestLock, drift: drift)
        let longer = current.covering(basis)
        guard longer != current else { return false }
        longerPause = (longer, client)
        forwardSteps.lengthen(by: longer.longestLock - longestLock)
        longestLock = longer.longestLock
        updateRestartQuarantineEnd()
        return duration != nil
    }

    /// Records that the server has answered a request, and so was running when the request was sent.
    mutating func recordAnswer(toRequestSentAt sentAt: Instant) {
        lastSeenAlive = max(lastSeenAlive, sentAt)
    }

    /// Updates the restart quarantine from the server's `AdmissionMark`, or nil if it has none. A server that was
    /// admitted stays admitted.
    mutating func updateMark(_ mark: AdmissionMark?) {
        guard server?.isAdmitted == false else { return }
        // A sighting can be compared only with an uptime that was read with it, because the clock may be set back between.
        if case .seen? = mark { return }
        needsSighting = true
        server?.mark = mark
        updateRestartQuarantineEnd()
    }

    /// Whether the handshake found no `seen` marker, or one from before the server's clock was set back.
    private static func lacksSighting(_ server: ServerIdentity) -> Bool {
        guard case .seen(let earlierUptime)? = server.mark, let uptime = server.impossibleUptime else { return true }
        return earlierUptime > uptime
    }

    /// Checks a reading of the server's clock for a step. After a forward step, the server's grants are delayed or
    /// ignored (Protocol.md#clock-steps).
    ///
    /// - Returns: the largest step that can have happened since the last reading; nil if there was none, or if the
    ///   last reading came from a former server process.
    mutating func readClock(_ time: Nanoseconds, askedAt: Instant, answeredAt now: Instant) -> Nanoseconds? {
        defer { isClockOfFormerProcess = false }
        guard let step = clock.observe(time, askedAt: askedAt, answeredAt: now) else { return nil }
        if step > .zero { forwardSteps.record(step, at: now, mattersUntil: now + longestLock) }
        guard !isClockOfFormerProcess else { return nil }
        watchedSince = now
        stepsSinceHandshake = stepsSinceHandshake + step
        // The step has added to the age that the stored sighting shows.
        if step > .zero, now < restartQuarantineEnd { needsSighting = true }
        return step
    }

    /// Applies an examination for lost keys. See `KeyLossDetector.examine`.
    mutating func examine(_ reading: KeyLossReading, isHandshake: Bool) -> KeyLossDetector.Write? {
        server?.maxmemoryPolicy = reading.server.maxmemoryPolicy
        server?.maxmemory = reading.server.maxmemory
        server?.evictedKeys = reading.server.evictedKeys
        return keyLoss.examine(reading, isHandshake: isHandshake, drift: drift)
    }

    /// Adopts a term's `VotingWindow`. The node is paused until the window begins.
    ///
    /// - Parameter isFirstTerm: whether the server had no record of an earlier primary, as at first use.
    mutating func follow(_ window: VotingWindow, isFirstTerm: Bool) {
        termWindow = window
        self.isFirstTerm = isFirstTerm
        updateRestartQuarantineEnd()
    }

    private mutating func updateRestartQuarantineEnd() {
        if let termWindow {
            restartQuarantineEnd = termWindow.votesFrom
            return
        }
        guard let server else { return }
        let endByUptime = endOfQuarantine(byAgeOf: server)
        restartQuarantineEnd = server.isAdmitted ? server.readAt : max(observedRestartQuarantineEnd, endByUptime)
        // An admission marker that names only the process outlives a promotion.
        restartQuarantineEnd = max(restartQuarantineEnd, possiblePromotionQuarantineEnd)
        longerQuarantineEnd = longerPromotionQuarantineEnd
        guard let basis = longerPause?.basis, duration != nil, !server.isAdmitted else { return }
        let endByRestart = endOfQuarantine(startingAt: restartObservedAt, for: basis)
        longerQuarantineEnd = max(longerQuarantineEnd, endOfQuarantine(byAgeOf: server, for: basis), endByRestart)
    }

    /// When the quarantine after a possible promotion ends by `longerPause`.
    private var longerPromotionQuarantineEnd: Instant {
        guard let start = possiblePromotionAt, let basis = longerPause?.basis else { return .distantPast }
        return start + basis.longestLock + basis.drift.drift(over: basis.longestLock * 2)
    }

    /// When the server is old enough to vote. An impossible uptime is as useless on each new connection as on the first,
    /// so the time for which this client has known the server counts too.
    private func endOfQuarantine(byAgeOf server: ServerIdentity, for basis: PauseBasis? = nil) -> Instant {
        let end = server.trusted(after: basis?.pause ?? duration, drift: basis?.drift ?? drift)
        guard server.impossibleUptime != nil, !server.wasReplica else { return end }
        return min(end, endOfQuarantine(startingAt: watchedSince, for: basis))
    }

    /// How far a new process overstates its uptime, given that it started after the last answer of its predecessor.
    private func overstatedUptime(ofNewProcess server: ServerIdentity) -> Nanoseconds {
        let greatestAge = server.readAt - lastSeenAlive
        let claimedAge = Nanoseconds.seconds((server.impossibleUptime ?? server.uptimeSeconds) - Self.uptimeToleranceSeconds)
        return max(claimedAge - greatestAge - drift.divergence(over: greatestAge), .zero)
    }

    /// When every lock that was held at `start` has expired, even if this client's clock runs fast.
    ///
    /// - Parameter basis: nil for this client's own settings.
    private func endOfQuarantine(startingAt start: Instant, for basis: PauseBasis? = nil) -> Instant {
        guard let duration else { return start }
        let length = basis?.pause ?? duration
        return start + length + (basis?.drift ?? drift).drift(over: length * 2)
    }

    // MARK: Conclusions

    /// When the server's votes begin to count, after the restart quarantine and any pause for clock steps or lost keys.
    @inline(__always) var votesFrom: Instant { max(restartQuarantineEnd, longerQuarantineEnd, forwardSteps.quarantineEnd, keyLossPauseEnd) }

    /// When every lock that the server may have evicted or flushed has expired (C23, C24); `distantPast` if it has lost none.
    @inline(__always) var keyLossPauseEnd: Instant { pauseEnd(after: keyLoss.latest) }

    @inline(__always) private func pauseEnd(after loss: KeyLoss?) -> Instant {
        guard let loss else { return .distantPast }
        return loss.latestAt + keyLossPauseLength
    }

    private mutating func updateKeyLossPauseLength() {
        let start = Instant(nanoseconds: 0)
        keyLossPauseLength = endOfQuarantine(startingAt: start, for: longerPause?.basis) - start
    }

    /// What the proof of an heir must know about the evictions of the server, when that has just been replaced (F6).
    func evictionHistory(at now: Instant) -> EvictionHistory {
        guard keyLoss.checksCount, let count = keyLoss.evictions else { return .ignored }
        return now < keyLossPauseEnd ? .recent : .unchanged(count: count.keys)
    }

    /// The instant from which extensions count although the restart quarantine or pause goes on (F5); `distantFuture`
    /// if they do not.
    ///
    /// A plain server's former process is dead, so they count at once. Not so on a former replica, whose primary may live.
    var extensionsFrom: Instant {
        guard isOnlyNode, restartQuarantineEnd < .distantFuture else { return .distantFuture }
        return termWindow?.extensionsFrom ?? possiblePromotionQuarantineEnd
    }

    /// When the latest lookup expires (F1); `distantFuture` for a plain node.
    var countsUntil: Instant { termWindow?.countsUntil ?? .distantFuture }

    /// When the server's votes begin to count; nil if they count at `now`.
    @inline(__always) func quarantineEnd(at now: Instant) -> Instant? { now < votesFrom ? votesFrom : nil }

    /// How much longer the quarantine or pause will probably last, for messages; nil if the server's votes count at `now`.
    ///
    /// The end of a pause is a bound that allows for a slow server clock, and each reading of that clock moves it
    /// forward. With a correct clock, the pause is over an eighth sooner than the bound first says.
    func expectedTimeLeft(at now: Instant) -> Nanoseconds? {
        guard let end = quarantineEnd(at: now) else { return nil }
        guard termWindow != nil, now < restartQuarantineEnd else { return end - now }
        let timing = FailoverTiming(delay: .zero, longestLock: longestLock, drift: drift)
        let boundPerSecond = timing.clientTime(forServerTime: .seconds(1_000)) / 1_000
        let pauseLeft = (restartQuarantineEnd - now) / boundPerSecond.wholeMilliseconds * 1_000
        return max(pauseLeft, max(forwardSteps.quarantineEnd, keyLossPauseEnd) - now)
    }

    /// The part of `expectedTimeLeft` that is expected to run its course; nil if there is none.
    ///
    /// - Parameter isTermSettled: false while an heir may yet end the failover pause.
    func settledTimeLeft(at now: Instant, isTermSettled: Bool) -> Nanoseconds? {
        let certainEnd = pauseEnd(after: keyLoss.certain)
        let hasOtherPause = now < max(restartQuarantineEnd, longerQuarantineEnd, forwardSteps.quarantineEnd)
        if isTermSettled, hasOtherPause { return expectedTimeLeft(at: now) }
        return now < certainEnd ? certainEnd - now : nil
    }

    /// Whether the server has been in quarantine at any time since the latest handshake. If not, its votes count, and
    /// the caller need not read a clock to know that.
    var wasQuarantinedSinceHandshake: Bool { votesFrom > handshakeAt }

    /// Whether this client has seen another server process at this address, so the server cannot be a new node.
    var hasRestarted: Bool { observedRestartQuarantineEnd > .distantPast }

    /// Whether other clients may count the server's votes during its quarantine, because only this one has seen its URL move.
    func isRerouted(at now: Instant) -> Bool { isRerouting || now < reroutingQuarantineEnd }

    /// Whether the proof in a handover message shows the replication id of the handshake, and no clock step.
    func confirms(_ proof: Handover.Proof, at now: Instant) -> Bool {
        guard proof.replicationID == server?.replicationID else { return false }
        return clock.agrees(with: proof.time, at: now)
    }

    /// The `AdmissionMark` to store for clients that connect later, and its lifetime. Nil if the server's uptime tells
    /// them the truth anyway.
    ///
    /// A client that has read a `young` marker does not repeat it, or clients might renew the marker for each other
    /// forever.
    func markToPublish(at now: Instant) -> (mark: AdmissionMark, lifetime: Nanoseconds)? {
        guard let duration, let server, !server.isAdmitted, !server.wasReplica, server.mark != .young else { return nil }
        // The uptime that a new client would be told, less the second by which it can be too high (C7). An impossible one
        // counts here, because clients that do not know the marker `seen` believe it.
        let uptimeAtHandshake = Nanoseconds.seconds((server.impossibleUptime ?? server.uptimeSeconds) - server.secondsUntilStart - 1)
        let reportedUptime = uptimeAtHandshake + (now - server.readAt) + stepsSinceHandshake
        let looksOldEnough = reportedUptime >= duration
        if now < restartQuarantineEnd {
            // This client may also be waiting longer than necessary, because it was disconnected when the server
            // started.
            let isProvablyYoung = reportedUptime - uptimeOverstatement - stepsSinceHandshake < duration
            guard looksOldEnough, isProvablyYoung else { return nil }
            return (mark: .young, lifetime: restartQuarantineEnd - now)
        }
        guard !looksOldEnough, now >= endOfQuarantine(startingAt: watchedSince) else { return nil }
        return (mark: .watched(duration), lifetime: .seconds(Int64(AdmissionMark.seconds)))
    }

    /// The `seen` marker to store on a server whose uptime is impossible, if it lacks one. It is returned only once.
    ///
    /// The sighting replaces a `young` marker only after this client's own quarantine, when that marker is no longer true.
    mutating func takeSightingToPublish(at now: Instant) -> AdmissionMark? {
        guard needsSighting, duration != nil, let server, !server.isAdmitted, !server.wasReplica else { return nil }
        guard let uptime = server.impossibleUptime, ServerIdentity.uptimesInUnixTime.contains(uptime) else { return nil }
        guard server.mark != .young || now >= restartQuarantineEnd else { return nil }
        needsSighting = false
        let secondsStepped = (max(stepsSinceHandshake, .zero).wholeMilliseconds + 999) / 1_000
        let sighting = AdmissionMark.seen(uptime: uptime + secondsStepped)
        self.server?.mark = sighting
        return sighting
    }

    /// The fault that explains the quarantine or pause, and its remaining time; nil if the server's votes count at `now`.
    func fault(at now: Instant) -> NodeFault? {
        guard let timeLeft = expectedTimeLeft(at: now) else { return nil }
        guard votesFrom < .distantFuture else {
            return NodeFault(
                .quarantined,
                "does not vote, because it was a replica and may have lost locks and fencing counters; \(NodeFault.formerReplicaAdvice)")
        }
        let secondsLeft = timeLeft.count / 1_000_000_000 + 1
        let cause = cause(at: now)
        let length = longerPause.map { " (the client \($0.client) needs a longer pause than this one)" } ?? ""
        return NodeFault(
            .quarantined, "is paused, \(secondsLeft) s left\(length): \(cause.detail)", symptoms: [cause.symptom(adding: length)])
    }

    /// Why a server does not vote at `now`, given that it will by itself.
    private func cause(at now: Instant) -> PauseCause {
        // This comes first even if another pause is longer, because a flush also starts a term's pause.
        if let loss = keyLoss.latest, now < keyLossPauseEnd { return loss.cause.pauseCause }
        guard now < max(restartQuarantineEnd, longerQuarantineEnd) else { return .clockStep }
        if now < reroutingQuarantineEnd { return .rerouting }
        if termWindow != nil { return isFirstTerm ? .firstTerm : .laterTerm }
        if now < max(possiblePromotionQuarantineEnd, longerPromotionQuarantineEnd) {
            return reroutingQuarantineEnd == possiblePromotionQuarantineEnd ? .rerouting : .newReplicationID
        }
        if server?.impossibleUptime != nil { return .unknownUptime }
        return hasRestarted ? .restart : .start
    }
}
