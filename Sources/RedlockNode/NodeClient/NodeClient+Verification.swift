package import RedlockCore

/// Checks of the server's clock and role on demand, apart from lock requests. `VoteVerifier` explains their purpose.
extension NodeClient {
    /// Whether the proof in a handover rules out a clock step and a spell as a replica, and earlier checks rule out lost
    /// keys, so that the handover counts as a vote without another request.
    package func confirms(_ proof: Handover.Proof?, for lease: UInt32) -> Bool {
        guard let proof, session?.rulesOutKeyLoss(for: lease) == true else { return false }
        return quarantine.confirms(proof, at: environment.now())
    }

    /// Checks that the server's clock was not stepped, and that the server has neither been a replica nor lost keys.
    ///
    /// - Parameter body: runs once all votes cast before this call are verified. It never runs if the node is down,
    ///   the connection ends first, or the checks fail.
    package func verify(then body: (() -> Void)? = nil) { session?.verify(then: body) }

    /// Requests the server's time, to detect clock steps. This verifies no vote.
    package func readClock(at now: Instant) { session?.writeClockCheck(at: now) }
}
