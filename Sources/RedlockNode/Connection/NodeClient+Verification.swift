package import RedlockCore

/// The part of `NodeClient` that checks the server's clock and role on demand, apart from lock requests, and
/// handles the replies to `TIME`. `VoteVerifier` explains the purpose of the checks.
extension NodeClient {
    /// Whether the server time and replication id in a lock handover message rule out a clock step and a spell as a
    /// replica, so that the handover counts as a vote without another request.
    package func confirms(_ proof: Handover.Proof?) -> Bool {
        guard let proof else { return false }
        return quarantine.confirms(proof, at: environment.now())
    }

    /// Checks that the server's clock was not stepped, and that the server was not a replica for a moment.
    ///
    /// - Parameter body: runs once clock and role are verified for all votes cast before this call. It never runs if
    ///   the node is down, or the connection ends first.
    package func verify(then body: (() -> Void)? = nil) {
        guard let connection, isUp else { return }
        let now = environment.now()
        if let body { verificationWaiters.append(body, at: now) }
        connection.writeVerification(at: now)
    }

    /// Requests the server's time, to detect clock steps. This verifies no vote.
    package func readClock(at now: Instant) {
        if isUp { connection?.writeClockCheck(at: now) }
    }

    /// Checks the reply to `TIME` for a step of the server's clock, and notifies the delegate if there was one.
    ///
    /// - Parameter time: nil after an error reply, as when the user lacks the ACL permission. Steps then go
    ///   undetected.
    func connectionDidReadClock(_ time: Nanoseconds?, askedAt: Instant, answeredAt now: Instant) {
        roundTrip = now - askedAt
        quarantine.recordAnswer(toRequestSentAt: askedAt)
        guard let time else { return }
        let step = quarantine.readClock(time, askedAt: askedAt, answeredAt: now)
        // A client that has waited out the quarantine publishes that at once, because its process may exit soon.
        let hasLeftQuarantine = quarantine.wasQuarantinedSinceHandshake && quarantine.quarantineEnd(at: now) == nil
        if step != nil || hasLeftQuarantine { publishAdmissionMark() }
        guard let step else { return }
        failover.tracker?.recordClockStep(at: now)
        delegate?.node(id, clockWasSteppedBy: step)
    }

    /// Runs the closures passed to `verify(then:)` whose verification is complete.
    func runVerifiedWaiters() {
        while let body = verificationWaiters.popVerified() { body() }
    }
}

/// The closures that wait for a verification of the server's clock and role, oldest first.
struct VerificationWaiters {
    /// The server's clock and its role as a primary are verified for all votes that it cast before this instant.
    var verifiedUntil = Instant.distantPast
    private var waiters: [(since: Instant, body: () -> Void)] = []

    mutating func append(_ body: @escaping () -> Void, at now: Instant) {
        waiters.append((since: now, body: body))
    }

    /// Removes and returns the oldest closure that waits for a check of the server's clock and role, if a check
    /// that began no earlier than its wait is complete.
    mutating func popVerified() -> (() -> Void)? {
        guard let oldest = waiters.first, oldest.since <= verifiedUntil else { return nil }
        return waiters.removeFirst().body
    }

    /// Drops all closures that wait for a check of the server's clock and role, without running them, because their
    /// connection has ended.
    mutating func removeAll() {
        waiters.removeAll()
    }
}
