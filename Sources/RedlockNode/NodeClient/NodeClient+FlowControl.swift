package import RedlockCore

/// How much more work the node can take. `FlowControl` has the rules.
extension NodeClient {
    /// How many requests the node has not answered yet, without the checks behind them.
    package var backlog: Int { connection?.pipeline.load ?? 0 }

    /// How many new attempts to acquire a lock the node can take. If that is 0, `fault` says why.
    package var capacity: Int {
        guard let connection, acceptsLeaseRequests else { return 0 }
        return flowControl.capacity(load: connection.pipeline.load)
    }

    /// How many new attempts the node would answer within `span`, going by its recent throughput.
    ///
    /// Further attempts would use up their timeout while they wait, at the node or until this process reads the
    /// replies.
    package func promptCapacity(within span: Nanoseconds) -> Int {
        guard let connection, acceptsLeaseRequests else { return 0 }
        return flowControl.promptCapacity(
            within: span, load: connection.pipeline.load, sample: connection.pipeline.throughput.latest,
            roundTrip: quarantine.clock.roundTrip)
    }

    /// Whether the node can take another poll at all. Polls have the same limit as attempts, but count only each other.
    package var acceptsPolls: Bool { connection.map { flowControl.capacity(load: $0.pipeline.plainCount) > 0 } ?? false }

    /// Whether polls use less than half of what the node would answer within `span`. The other half is left to attempts, and
    /// those do not count here, so a flood of one kind cannot starve the other.
    package func hasRoomForPoll(within span: Nanoseconds) -> Bool {
        guard let connection else { return false }
        let room = flowControl.promptCapacity(
            within: span, load: connection.pipeline.plainCount * 2, sample: connection.pipeline.throughput.latest,
            roundTrip: quarantine.clock.roundTrip)
        return room > 0
    }

    /// Whether the node can take more extensions, and requests that raise a fencing counter. These have a higher
    /// limit on unanswered requests than new attempts, so a flood of attempts cannot cost a lease.
    package var acceptsLeaseRequests: Bool {
        guard let connection, refusal == nil else { return false }
        return flowControl.acceptsLeaseRequests(load: connection.pipeline.load)
    }

    /// The fault to report while the limit of unanswered requests is reached; nil below the limit.
    var overloadFault: NodeFault? {
        guard let connection, connection.pipeline.load >= flowControl.limit else { return nil }
        return NodeFault(.overloaded, "has \(flowControl.limit) requests unanswered and gets no more until it responds")
    }

    private var connection: NodeConnection? { session?.connection }
    private var flowControl: FlowControl { FlowControl(limit: link.access.options.inFlightLimit) }
}
