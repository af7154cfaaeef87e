extension LeaseMachine.State {
    /// The lease's state without its record of which nodes have kept its key, so that the model checker can merge
    /// states of leases that are never extended.
    package var withoutKeyContinuity: Self {
        guard case .held(var holding) = self else { return self }
        let emptyRound = VotingRound(id: RoundID(0), quorum: Quorum(nodes: 1), asked: .empty)
        holding.continuity = KeyContinuity(emptyRound, validUntil: .distantFuture)
        return .held(holding)
    }
}
