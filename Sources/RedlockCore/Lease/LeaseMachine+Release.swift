/// Releasing a lease: `held` → `ended` (Protocol.md#client-states).
extension LeaseMachine {
    /// Releases the lock, or cancels the call if the lock is not held yet.
    ///
    /// The state is final before the first byte is sent, so no extension in flight can count after the release.
    mutating func release(_ step: inout Step) {
        switch state {
        case .held(let holding):
            if holding.pending?.requested == true { step.effects.append(.extensionFailed(.notHeld, requested: true)) }
            state = .ended(.released)
            releaseKeys(of: holding, &step)
        case .idle:
            state = .ended(.released)
        case .voting, .raising, .probingHolders, .backingOff, .queuedLocally, .queuedAtNodes:
            cancel(&step)
        case .ended:
            break
        }
    }

    /// Ends a held lease and leaves its keys to expire, as a crash does. They are all that protects the holder's work.
    mutating func drop() {
        if case .held = state { state = .ended(.lost) }
    }

    /// Deletes a lease's key on every node that may store it. Harmless after expiry, because nodes compare the token.
    func releaseKeys(of holding: Holding, _ step: inout Step) {
        let deadline = releaseDeadline(ttl: holding.longestTTL, at: step.now)
        step.effects.append(.release(token: holding.token, to: holding.mayHold, until: deadline))
    }

    /// Handles the client's shutdown: a holder is told to stop, and a call that still waits is cancelled.
    mutating func shutDown(_ step: inout Step) {
        guard case .held(let holding) = state else { return cancel(&step) }
        if !holding.isToldToStop { tellToStop(holding, &step) }
    }
}
