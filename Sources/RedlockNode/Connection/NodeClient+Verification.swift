package import RedlockCore

/// What new locks depend on: whether the server's clock was set, and whether it was a replica for a moment.
extension NodeClient {
    /// Takes the server's time. Without it, as if the user has no right to ask, nobody knows whether the clock was set.
    func readClock(_ time: Nanoseconds?, askedAt: Instant, answeredAt now: Instant) {
        roundTrip = now - askedAt
        quarantine.heard(askedAt)
        guard let time else { return }
        let step = quarantine.readClock(time, askedAt: askedAt, answeredAt: now)
        // A client that has just learned that the server may vote tells the others at once, because it may end soon.
        if step != nil || quarantine.isDoubtful && quarantine.quarantineEnd(at: now) == nil { publishAdmissionMark() }
        guard let step else { return }
        delegate?.node(id, clockWasSetBy: step)
    }

    /// Whether a lock that the server handed over counts, without another question.
    package func confirms(_ proof: Handover.Proof?) -> Bool {
        guard let proof, proof.replicationID == identity?.replicationID else { return false }
        return quarantine.clock.agrees(with: proof.time, at: environment.now())
    }

    /// Finds out whether the server's clock was set, and whether it was a replica for a moment.
    ///
    /// - Parameter body: runs once all is known that a vote needs which was given before. Never if the connection ends first.
    package func verify(then body: (() -> Void)? = nil) {
        guard let connection, isUp else { return }
        let now = environment.now()
        if let body { awaitingVerification.append((now, body)) }
        connection.verify(at: now)
    }

    /// Finds out only whether the server's clock was set.
    package func readClock(at now: Instant) {
        if isUp { connection?.readClock(at: now) }
    }

    func goOnVerified() {
        while let next = awaitingVerification.first, next.askedAt <= verifiedAt { awaitingVerification.removeFirst().body() }
    }
}
