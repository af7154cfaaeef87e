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

    /// Whether the node can take more extensions, and requests that raise a fencing counter. These have a higher
    /// limit on unanswered requests than new attempts, so a flood of attempts cannot cost a lease.
    package var acceptsLeaseRequests: Bool {
        guard let connection, refusal == nil else { return false }
        return flowControl.acceptsLeaseRequests(load: connection.pipeline.load)
    }

    /// The fault to report while the limit of unanswered requests is reached; nil below the limit.
    var overloadFault: NodeFault? {
        guard let connection, connection.pipeline.load >= flowControl.limit else { return nil }
        return NodeFault(.overloaded, "has \(flowControl.limit) requests unanswered and gets no more until it answers")
    }

    private var connection: NodeConnection? { session?.connection }
    private var flowControl: FlowControl { FlowControl(limit: link.access.options.inFlightLimit) }
}
