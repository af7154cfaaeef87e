import Logging
import RedlockCore
import RedlockNode
import Synchronization

/// Which nodes can vote. Leases, errors, `Redlock.outage`, the log and the metrics all read this one account.
struct NodeGroupHealth {
    /// The nodes that have left a request unanswered for half of the shortest recent attempt timeout. New attempts skip
    /// them if the others are a quorum.
    var lagging = NodeSet.empty
    /// The nodes that have answered nothing for a whole attempt timeout. They count as down until they answer.
    var silent = NodeSet.empty
    /// When to check again whether nodes have stopped answering. Set after the timer fired so late that their
    /// replies may only be waiting unread; nil otherwise.
    var confirmsSilenceAt: Instant?
    /// The nodes that are connected, responsive, writable and not quarantined.
    var voters = NodeSet.empty
    /// The instant since which fewer than a quorum of nodes can vote; nil if enough can, or lock attempts are still held back
    /// while the client connects.
    var outageSince: Instant?
    /// When the next node's quarantine ends, so that the voters must be counted again.
    var nextQuarantineEnd = Instant.distantFuture
    /// Whether changes are published to `Redlock.outage`. False once the client is shutting down, which `outage` then reports.
    var isPublished = true

    mutating func recordAnswer(from node: NodeID) {
        lagging.remove(node)
        silent.remove(node)
    }
}

/// Keeps `NodeGroupHealth` up to date (Protocol.md#silent-nodes).
extension NodeGroup {
    // MARK: Voters

    func canVote(_ node: NodeClient, at now: Instant) -> Bool { serves(node) && node.quarantineEnd(at: now) == nil }

    /// Whether the node is connected, fit for locks, answers, and accepts writes. It may still be quarantined.
    func serves(_ node: NodeClient) -> Bool { node.isServing && !health.silent.contains(node.id) }

    /// The nodes whose keys say who holds a lock. A node that refuses writes is among them, because it still has its keys.
    func readableNodes(at now: Instant) -> NodeSet {
        let trusted = nodes.filter { $0.isUp && $0.refusal == nil && $0.quarantineEnd(at: now) == nil }
        return NodeSet(trusted.map(\.id)).subtracting(health.silent)
    }

    /// Why a node cannot vote or accepts no more requests; nil if it is healthy.
    func fault(of node: NodeClient) -> NodeFault? { servingFault(of: node) ?? node.firstConnectionFault ?? node.fault }

    /// Why a connected node is unusable: it has stopped answering, or refuses writes. Nil if neither is the case,
    /// or the node is not connected.
    func servingFault(of node: NodeClient) -> NodeFault? {
        guard node.isUp, node.refusal == nil else { return nil }
        guard health.silent.contains(node.id) else { return node.writeFault }
        return NodeFault(.stalled, "is connected and does not answer: it is frozen, overloaded or cut off; check it with `redlock status`")
    }

    /// Recounts the nodes that can vote, and updates `Redlock.outage` if they have changed, before any caller can
    /// learn of the change from an error.
    mutating func reviewHealth(at now: Instant) {
        if now >= health.nextQuarantineEnd { reporter?.schedule(by: now) }
        health.nextQuarantineEnd = .distantFuture
        var voters = NodeSet.empty
        for node in nodes where serves(node) {
            if let end = node.quarantineEnd(at: now) {
                health.nextQuarantineEnd = min(health.nextQuarantineEnd, end)
            } else {
                voters.insert(node.id)
            }
        }
        let wasOutage = health.outageSince != nil
        let isOutage = voters.count < configuration.quorum.needed && (wasOutage || connectionGate.isOpen)
        guard voters != health.voters || isOutage != wasOutage else { return }
        health.voters = voters
        health.outageSince = isOutage ? health.outageSince ?? now : nil
        publishOutage(at: now)
        planHealthReport(at: now)
    }

    /// Updates `Redlock.outage`, which any thread can read. While the client waits for connections, the previous value stands.
    func publishOutage(at now: Instant) {
        guard health.isPublished, health.outageSince != nil || health.voters.count >= configuration.quorum.needed else { return }
        let error = outage(at: now)
        coordinator.outage.withLock { $0 = error }
    }

    /// The nodes that are not asked for new locks because they are slow to answer, so that an attempt with split
    /// votes does not wait for them.
    ///
    /// If the others are no quorum, nothing is gained by skipping a node, and it may answer in the next moment.
    /// Only when an outage has lasted as long as connecting may take do calls fail without asking.
    func skippedNodes(at now: Instant) -> NodeSet {
        if health.voters.subtracting(health.lagging).count >= configuration.quorum.needed { return health.lagging }
        guard let since = health.outageSince, now - since >= configuration.client.connectTimeout else { return .empty }
        return health.silent
    }

    // MARK: Silence

    /// How late a timer may fire before this process, and not the node, is suspected of having been paused.
    private static let longestLateness = Nanoseconds.milliseconds(100)

    /// Marks nodes that leave requests unanswered: first as lagging, which new attempts may skip, and later as
    /// silent, which counts as down. Called from the timer, so the event loop has just read all replies.
    mutating func detectSilence(at now: Instant) {
        let dueAt = silenceDueAt
        guard now >= dueAt else { return }
        if health.confirmsSilenceAt == nil, now - dueAt > Self.longestLateness {
            health.confirmsSilenceAt = now + .milliseconds(10)
            return
        }
        health.confirmsSilenceAt = nil
        for node in nodes where node.isUp {
            guard let since = node.silentSince else { continue }
            if now - since >= lagLimit(of: node) { health.lagging.insert(node.id) }
            if now - since >= silenceLimit { health.silent.insert(node.id) }
        }
    }

    /// When the next node will have left a request unanswered for so long that it counts as slow (`lagging`) or
    /// down (`silent`), if no reply comes first.
    var silenceDueAt: Instant {
        if let instant = health.confirmsSilenceAt { return instant }
        var next = Instant.distantFuture
        for node in nodes where node.isUp && !health.silent.contains(node.id) {
            guard let since = node.silentSince else { continue }
            next = min(next, since + (health.lagging.contains(node.id) ? silenceLimit : lagLimit(of: node)))
        }
        return next
    }

    /// After how long an unresponsive node counts as down: just under the attempt timeout, so that the outage is known
    /// by the time an attempt fails.
    private var silenceLimit: Nanoseconds { configuration.attemptTimeout - configuration.attemptTimeout / 16 }

    private func lagLimit(of node: NodeClient) -> Nanoseconds { min(node.replacementTimeout * 2, silenceLimit) }

    // MARK: For operators

    /// Schedules a report of the nodes' health after the connection timeout, so that a quick reconnection is not logged.
    mutating func planHealthReport(at now: Instant) { reporter?.schedule(by: now + configuration.client.connectTimeout) }

    /// Logs how the nodes' health has changed since the last report, if a report is due.
    mutating func logHealthIfDue(at now: Instant) {
        guard reporter?.takeIfDue(at: now) == true else { return }
        warnIfClocksDiverge()
        for node in nodes {
            if let fault = servingFault(of: node) {
                guard reporter?.noteFailure(of: node.id) == true else { continue }
                logger.log(.warning, "a node is connected but cannot vote", node: node.endpoint, reason: fault.detail)
            } else if serves(node), reporter?.noteRecovery(of: node.id) == true {
                logger.log(.notice, "a node serves again", node: node.endpoint)
            }
        }
        let voters = health.voters.count
        guard let (level, message) = reporter?.update(voters: voters, of: nodes.count, quorum: configuration.quorum) else { return }
        logger.log(level, message, reason: (outage(at: now) ?? nodeReport("\(voters) of \(nodes.count) nodes can vote")).details)
    }

    /// The current gauges of each node, for the metrics backend.
    func metrics(at now: Instant) -> [MetricsReport.Node] {
        nodes.map { node in
            MetricsReport.Node(
                connections: serves(node) ? 1 : 0, requests: node.unanswered,
                quarantine: node.quarantineEnd(at: now).map { $0 - now } ?? .zero)
        }
    }
}
