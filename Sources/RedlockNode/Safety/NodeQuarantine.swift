import RedlockCore

/// Whether the votes of the server at one address count, and if not, from when (Protocol.md#votes).
struct NodeQuarantine {
    /// Nil if votes count however young the server is.
    private let quarantine: Nanoseconds?
    private let longestLock: Nanoseconds
    private let drift: DriftBound
    /// The current server process, or the last one.
    private(set) var server: ServerIdentity?
    /// Its wall clock.
    var clock: ClockStepDetector
    /// A process that took the place of another one does not vote before this.
    private var youngUntil = Instant.distantPast
    /// Since when this process has been here with the same data, and its clock was not set.
    private var watchedFrom = Instant.distantPast
    /// How far its clock was set since it introduced itself. Its uptime is as wrong.
    private var clockSteps = Nanoseconds.zero
    /// How much too old it said to be then.
    private var exaggeration = Nanoseconds.zero
    /// When the process at this address was last asked something that it answered.
    private var heardAt = Instant.distantPast
    /// From when on it has certainly forgotten no lock because of a restart. `distantFuture` if only an operator can say that.
    private(set) var restartQuarantineEnd = Instant.distantPast
    /// Kept across restarts: if the locks of the former process survived, they expire by the clock of this one.
    private(set) var forwardSteps = ForwardSteps()
    /// The last reading of the clock was that of a former process, which may have run on another machine.
    private var isClockOfFormerProcess = false

    /// When the server's votes begin to count.
    var votesFrom: Instant { max(restartQuarantineEnd, forwardSteps.quarantineEnd) }

    init(quarantine: Nanoseconds?, longestLock: Nanoseconds, drift: DriftBound) {
        self.quarantine = quarantine
        self.longestLock = longestLock
        self.drift = drift
        clock = ClockStepDetector(drift: drift)
    }

    /// A server has introduced itself.
    ///
    /// Its uptime is a difference of wall clocks. A machine that boots in the past and is set later says too much. But a client that knew another
    /// process at this address has just seen that this one is new, and goes by its own clock.
    mutating func meet(_ server: ServerIdentity) {
        if let last = self.server, last.runID != server.runID {
            youngUntil = quarantineEnd(after: server.readAt)
            isClockOfFormerProcess = true
        }
        if self.server?.runID == server.runID {
            exaggeration = exaggeration + clockSteps
        } else {
            // It began after the last answer of the process before it.
            let oldest = server.readAt - heardAt
            exaggeration = max(.seconds(server.uptimeSeconds - 2) - oldest - drift.divergence(over: oldest), .zero)
        }
        if self.server?.runID != server.runID || self.server?.replicationID != server.replicationID { watchedFrom = server.readAt }
        (self.server, clockSteps, heardAt) = (server, .zero, server.readAt)
        judge()
    }

    /// The server has answered what it was asked at this instant.
    mutating func heard(_ askedAt: Instant) { heardAt = max(heardAt, askedAt) }

    /// What the server's mark says at present. An admission is never taken back.
    mutating func read(_ mark: AdmissionMark?) {
        guard server?.isAdmitted == false else { return }
        server?.mark = mark
        judge()
    }

    private mutating func judge() {
        guard let server else { return }
        restartQuarantineEnd = server.isAdmitted ? server.readAt : max(youngUntil, server.trusted(after: quarantine, drift: drift))
    }

    /// Whether this client has known another process at this address, so the server cannot be new.
    var hasRestarted: Bool { youngUntil > .distantPast }

    /// Takes a reading of the server's clock. After a step forward, its grants are delayed or ignored (Protocol.md#clock-steps).
    ///
    /// - Returns: how far the clock of this server process was stepped since the last reading, at most; nil if it was not.
    mutating func readClock(_ time: Nanoseconds, askedAt: Instant, answeredAt now: Instant) -> Nanoseconds? {
        defer { isClockOfFormerProcess = false }
        guard let step = clock.observe(time, askedAt: askedAt, answeredAt: now) else { return nil }
        if step > .zero { forwardSteps.record(step, at: now, mattersUntil: now + longestLock) }
        guard !isClockOfFormerProcess else { return nil }
        watchedFrom = now
        clockSteps = clockSteps + step
        return step
    }

    /// What clients that connect later could not know, and for how long they should. They only see the server's uptime, which is wrong if its clock
    /// was set. Clients that know this only from a mark do not repeat it, or it might never end.
    func mark(at now: Instant) -> (mark: AdmissionMark, lasts: Nanoseconds)? {
        guard let quarantine, let server, !server.isAdmitted, !server.wasReplica, server.mark != .young else { return nil }
        let uptime = .seconds(server.uptimeSeconds - server.secondsUntilStart - 1) + (now - server.readAt) + clockSteps
        if now < restartQuarantineEnd {
            // Not if this client only waits for longer than it has to, because it was away when the server began.
            return uptime >= quarantine && uptime - exaggeration - clockSteps < quarantine ? (.young, restartQuarantineEnd - now) : nil
        }
        guard uptime < quarantine, now >= quarantineEnd(after: watchedFrom) else { return nil }
        return (.watched(quarantine), .seconds(Int64(AdmissionMark.seconds)))
    }

    /// When every lock has ended that was held at `start`, also if our clock runs fast.
    private func quarantineEnd(after start: Instant) -> Instant {
        guard let quarantine else { return start }
        return start + quarantine + drift.drift(over: quarantine * 2)
    }

    /// Whether the votes of this connection did not count at its beginning. Saves those a look at the clock that always counted.
    var isDoubtful: Bool { server.map { votesFrom > $0.readAt } ?? false }

    /// When the votes begin to count, if they do not yet.
    func quarantineEnd(at now: Instant) -> Instant? { now < votesFrom ? votesFrom : nil }

    /// The same in words.
    func fault(at now: Instant) -> NodeFault? {
        guard let end = quarantineEnd(at: now) else { return nil }
        guard end < .distantFuture else {
            return NodeFault(
                .quarantined,
                "does not vote, because it was a replica and may have lost locks and fencing counters; \(NodeFault.formerReplicaAdvice)")
        }
        let left = (end - now).count / 1_000_000_000 + 1
        if now >= restartQuarantineEnd {
            return NodeFault(
                .quarantined, "is quarantined, \(left) s left: its clock was set forward, so it may have ended locks that are still held")
        }
        return NodeFault(
            .quarantined, "is quarantined, \(left) s left: it was started a short time ago and may have forgotten locks that are still held"
        )
    }
}
