package import RedlockCore

/// Checks of the server's clock and role on demand, apart from lock requests. `VoteVerifier` explains their purpose.
extension NodeClient {
    /// Whether the proof in a handover rules out a clock step and a spell as a replica, so that the handover counts as a
    /// vote without another request.
    package func confirms(_ proof: Handover.Proof?) -> Bool {
        guard let proof else { return false }
        return quarantine.confirms(proof, at: environment.now())
    }

    /// Checks that the server's clock was not stepped, and that the server was not a replica for a moment.
    ///
    /// - Parameter body: runs once clock and role are verified for all votes cast before this call. It never runs if
    ///   the node is down, or the connection ends first.
    package func verify(then body: (() -> Void)? = nil) { session?.verify(then: body) }

    /// Requests the server's time, to detect clock steps. This verifies no vote.
    package func readClock(at now: Instant) { session?.writeClockCheck(at: now) }
}
