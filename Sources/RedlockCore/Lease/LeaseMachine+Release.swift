/// held → ended (Protocol.md#client-states).
extension LeaseMachine {
    /// Releases the lock. The state is final before the first byte is sent, and no extension counts after it.
    ///
    /// Releasing a lease that is over does no harm, because nodes compare the token.
    mutating func release(_ step: inout Step) {
        switch state {
        case .held(let holding):
            if holding.pending?.requested == true { step.effects.append(.extensionFailed(.notHeld, requested: true)) }
            state = .ended(.released)
            step.effects.append(
                .release(token: holding.token, to: holding.mayHold, until: releaseDeadline(ttl: holding.longestTTL, at: step.now)))
        case .idle:
            state = .ended(.released)
        case .voting, .raising, .probingHolders, .backingOff, .queuedLocally, .queuedAtNodes:
            cancel(&step)
        case .ended:
            break
        }
    }

    /// Tells the holder to stop, or ends the wait for the lock.
    mutating func shutDown(_ step: inout Step) {
        guard case .held(let holding) = state else { return cancel(&step) }
        if !holding.isToldToStop { tellToStop(holding, &step) }
    }
}
