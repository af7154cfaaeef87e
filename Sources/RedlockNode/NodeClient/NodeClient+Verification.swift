package import RedlockCore

/// Checks of the server's clock and role on demand, apart from lock requests. `VoteVerifier` explains their purpose.
extension NodeClient {
    /// Whether the proof in a handover rules out a clock step and a spell as a replica, and earlier checks rule out lost
    /// keys, so that the handover counts as a vote without another request.
    package func confirms(_ proof: Handover.Proof?, for lease: UInt32) -> Bool {
        guard let proof, session?.rulesOutKeyLoss(for: lease) == true else { return false }
        return quarantine.confirms(proof, at: environment.now())
    }

    /// Runs `body` once these handovers count as votes, under the conditions of `verify(then:)`.
    ///
    /// A handover can overtake the marker check behind its enqueue request. That reply is then under way, so waiting for it takes
    /// less time than another verification.
    package func verify(_ handovers: [Handover], then body: @escaping () -> Void) {
        guard let session, handovers.contains(where: { session.awaitsMarkerCheck(of: $0.lease) }) else {
            return confirmOrVerify(handovers, then: body)
        }
        // It waits only once, because a lease that keeps joining the queue of a distant node always awaits some check.
        session.afterMarkerChecks { [weak self] in self?.confirmOrVerify(handovers, then: body) }
    }

    private func confirmOrVerify(_ handovers: [Handover], then body: @escaping () -> Void) {
        if handovers.allSatisfy({ confirms($0.proof, for: $0.lease) }) { body() } else { verify(then: body) }
    }

    /// Checks that the server's clock was not stepped, and that the server has neither been a replica nor lost keys.
    ///
    /// - Parameter body: runs once all votes cast before this call are verified. It never runs if the node is down,
    ///   the connection ends first, or the checks fail.
    package func verify(then body: (() -> Void)? = nil) { session?.verify(then: body) }

    /// Requests the server's time, to detect clock steps. This verifies no vote.
    package func readClock(at now: Instant) { session?.writeClockCheck(at: now) }
}
