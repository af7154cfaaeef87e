import NIOCore
package import RedlockCore

// The problem: a proxy or a stalled server may still have a request of a connection that the client has given up. If the
// rollback goes only over the next connection, it can overtake that request, whose key then stays for its whole ttl. Every
// machine would skip a cron job whose lock has no holder.
//
// The idea: keep the old connection's socket for a moment, write the rollback behind the request, and then close the socket
// gracefully, so that whoever delivers the request delivers the rollback too. A token that is rolled back never counts
// again, so this copy can't take a lock from a holder, however late it arrives.
//
// A graceful close lets the system retransmit all earlier requests, for minutes. That is harmless only if each one that can
// store a key has its rollback behind it. Any other connection is aborted (Protocol.md#slow-nodes).

/// The socket of a silent connection that was given up, until its requests for locks have their rollbacks. It reads nothing.
package final class AbandonedConnection {
    /// How long the socket waits for rollbacks. An attempt that fails does so within its timeout.
    private static let longestWait = TimeAmount.seconds(1)

    private var wire: (any NodeWire)?
    /// The round of the latest request that lacks its rollback, by lease.
    private var requests: [UInt32: RoundID] = [:]

    /// Takes over the socket of a connection. Returns nil if it has no request for a lock, or a request that no rollback will follow.
    init?(_ wire: any NodeWire, unanswered: [NodeTicket], on eventLoop: any EventLoop) {
        guard wire.isWritable, unanswered.contains(where: \.kind.takesLock) else { return nil }
        guard !unanswered.contains(where: { $0.kind.isExtension || $0.kind.isEnqueue }) else { return nil }
        self.wire = wire
        for ticket in unanswered { record(ticket) }
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: Self.longestWait) { bound.value.abort() }
    }

    /// Whether the socket has this request of a lease, and lacks its rollback.
    package func awaitsRollback(of lease: UInt32, requestedIn round: RoundID) -> Bool { wire != nil && requests[lease] == round }

    /// Writes rollbacks, and closes the socket after the last one.
    package func write(_ rollbacks: CommandBatch) {
        wire?.write(rollbacks.buffer)
        wire?.flush()
        for ticket in rollbacks.tickets { record(ticket) }
        closeIfUndone()
    }

    package func abort() { wire.take()?.abort() }

    func closeIfUndone() {
        if requests.isEmpty { wire.take()?.close() }
    }

    private func record(_ ticket: NodeTicket) {
        if ticket.kind.takesLock { requests[ticket.lease] = RoundID(ticket.round) }
        if ticket.kind.isRelease, requests[ticket.lease]?.isBefore(RoundID(ticket.round)) == true { requests[ticket.lease] = nil }
    }
}
