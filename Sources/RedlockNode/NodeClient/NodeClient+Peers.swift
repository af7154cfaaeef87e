import NIOCore
import RedlockCore

/// What this client announces to the node's other clients, and what it does for them (Protocol.md#other-clients).
extension NodeClient {
    /// Lengthens this node's pauses to those that other clients need (C25).
    ///
    /// - Returns: whether the end of the node's pauses has moved.
    package func cover(_ peers: [PauseClaim]) -> Bool {
        let now = environment.now()
        let previousEnd = quarantineEnd(at: now)
        quarantine.cover(peers)
        termKeeper?.peersDidChange()
        if previousEnd == nil, termKeeper == nil, let identity { pollAdmissionMark(of: identity) }
        return quarantineEnd(at: now) != previousEnd
    }

    /// Stops announcing that this client has requested no lock. Call this in front of its first request to any node.
    package func announceRequests() {
        name.hasRequestedLock = true
        announce()
    }

    /// Hides this client's settings from other clients, or shows them again (C26).
    package func announce(isWithdrawn: Bool) {
        name.isWithdrawn = isWithdrawn
        announce()
    }

    /// Brings the names of the current connection and of later ones up to date.
    func announce() {
        // The next connection may lead to another server process, whose marker it has yet to see.
        link.clientName = name.text()
        guard let session else { return }
        let text = name.text(witnessing: session.hasSeenMarker ? storedMarkerKey : nil)
        guard session.connection.name != text else { return }
        session.connection.name = text
        // A weak capture would slow every retain of the connection, which drops this closure when it closes.
        link.send(["CLIENT", "SETNAME", text]) { [connection = session.connection] reply in
            // After a passing error such as `BUSY`, the next grant or routine verification tries again.
            if case .error(let text) = reply, NodeFault.stopsAllWrites(text) { connection.name = nil }
        }
    }
}
