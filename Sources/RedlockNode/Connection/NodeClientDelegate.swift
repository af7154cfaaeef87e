package import RedlockCore

/// Receives the answers of a node. Called on the node's event loop.
package protocol NodeClientDelegate: AnyObject {
    func node(_ id: NodeID, answered answers: [NodeAnswer])
    /// Somebody has the lock that this ticket asks about; nil if he left no name. Comes before the answer.
    func node(_ id: NodeID, hasLockOf holder: String?, _ ticket: NodeTicket)
    /// The lock is refused because another program has a key of this name: it never expires, or is no text. Comes before the answer.
    func node(_ id: NodeID, refusesForEver ticket: NodeTicket)
    /// Locks that the node gave to those who waited for them. Only a client that listens is told.
    func node(_ id: NodeID, handed handovers: [Handover])
    /// The node takes requests from now on, or it stops doing so; `NodeClient.fault` says why.
    func nodeChanged(_ id: NodeID, isUp: Bool)
    /// The node's wall clock was set, forward if the value is positive.
    func node(_ id: NodeID, clockWasSetBy step: Nanoseconds)
    /// The answer to `NodeClient.askForClients`.
    func node(_ id: NodeID, isUsedBy clients: Set<ConnectedClient>)
}

extension NodeClientDelegate {
    package func node(_ id: NodeID, hasLockOf holder: String?, _ ticket: NodeTicket) {}
    package func node(_ id: NodeID, refusesForEver ticket: NodeTicket) {}
    package func node(_ id: NodeID, handed handovers: [Handover]) {}
    package func node(_ id: NodeID, clockWasSetBy step: Nanoseconds) {}
    package func node(_ id: NodeID, isUsedBy clients: Set<ConnectedClient>) {}
}
