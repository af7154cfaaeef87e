package import RedlockCore

/// Detection and replacement of a connection that leaves requests unanswered. `StallMonitor` has the rules.
extension NodeClient {
    /// How long a request may stay unanswered before a second connection is opened. The node group lowers this timeout
    /// for short leases.
    package var replacementTimeout: Nanoseconds {
        get { stallMonitor.replacementTimeout }
        set { stallMonitor.replacementTimeout = newValue }
    }

    /// The instant since which the node has owed a reply without sending any; nil if it owes none.
    package var silentSince: Instant? {
        guard let connection, !connection.pipeline.isEmpty else { return nil }
        return connection.pipeline.lastProgress
    }

    /// When `check(at:due:)` must be called unless a reply arrives first; nil if there is no connection to watch.
    package var checkAt: Instant? {
        guard let connection, connection.fault == nil, !connection.pipeline.isEmpty, isUp else { return nil }
        return stallMonitor.nextCheck(silentSince: connection.pipeline.lastProgress, isReplacing: state.isReplacing)
    }

    /// Replaces or closes a connection that has been silent for too long. Does nothing before `checkAt`.
    ///
    /// - Parameter due: when the caller's timer should have fired; nil for `checkAt`.
    package func check(at now: Instant, due: Instant? = nil) {
        guard let connection, let checkAt, now >= checkAt else { return }
        let lateness = now - (due ?? checkAt)
        let silentSince = connection.pipeline.lastProgress
        switch stallMonitor.check(silentSince: silentSince, lateness: lateness, at: now) {
        case .postpone:
            connection.pipeline.lastProgress = silentSince + lateness
        case .replace:
            openReplacement()
        case .close(let timeout):
            connection.end(NodeFault(.stalled, "has not answered for \(timeout); connecting again"))
        }
    }

    /// How late this process has recently run its timers; zero if they were punctual.
    package func lateness(at now: Instant) -> Nanoseconds { stallMonitor.adaptiveTimeout.lateness(at: now) }

    /// Begins a second connection, which takes the place of the current one after its handshake.
    func openReplacement() {
        guard case .up(let connection) = state else { return }
        state = .replacing(connection, with: nil)
        requestCredentialsAndOpen()
    }

    /// Cancels the replacement of `connection`, if one is under way, because a reply shows that it was only slow.
    func connectionDidAnswer(_ connection: NodeConnection) {
        guard case .replacing(let current, let replacement) = state, current === connection else { return }
        stallMonitor.adaptiveTimeout.timeoutWasTooShort(at: environment.now())
        state = .up(current)
        replacement?.end(NodeFault(.closed, "was not needed"))
    }
}
