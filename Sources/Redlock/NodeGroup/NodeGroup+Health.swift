import Logging
import RedlockCore
import RedlockNode
import Synchronization

/// Which nodes can vote. Leases, errors, `Redlock.outage`, the log and the metrics all read this one account.
struct NodeGroupHealth {
    /// Nodes that have left a request unanswered for half of the shortest recent attempt. New attempts skip them if the others are a quorum.
    var lagging = NodeSet.empty
    /// Nodes that have answered nothing for the time of an attempt. They count as down until they answer.
    var silent = NodeSet.empty
    /// Set while a silence waits to be confirmed, because this process ran too late to have read the answers.
    var confirmsSilenceAt: Instant?
    var voters = NodeSet.empty
    /// Since when the voters are fewer than a quorum. Not yet set while connections get their chance to be made.
    var outageSince: Instant?
    /// The next end of a quarantine.
    var nextQuarantineEnd = Instant.distantFuture
    /// False after the client began to shut down.
    var isPublished = true

    mutating func heard(from node: NodeID) {
        lagging.remove(node)
        silent.remove(node)
    }
}

/// Keeps `NodeGroupHealth` up to date (Protocol.md#silent-nodes).
extension NodeGroup {
    // MARK: Voters

    func canVote(_ node: NodeClient, at now: Instant) -> Bool { serves(node) && node.quarantineEnd(at: now) == nil }

    /// Whether the node is connected, fit for locks, answers, and accepts writes. It may still be quarantined.
    func serves(_ node: NodeClient) -> Bool {
        node.isUp && node.refusal == nil && node.writeFault == nil && !health.silent.contains(node.id)
    }

    /// The nodes whose keys say who holds a lock. A node that refuses writes is among them, because it still has its keys.
    func readableNodes(at now: Instant) -> NodeSet {
        let trusted = nodes.filter { $0.isUp && $0.refusal == nil && $0.quarantineEnd(at: now) == nil }
        return NodeSet(trusted.map(\.id)).subtracting(health.silent)
    }

    /// Why the node cannot vote, or takes no more requests; nil if all is well.
    func fault(of node: NodeClient) -> NodeFault? { servingFault(of: node) ?? node.fault }

    /// Why a node that is connected does not serve.
    func servingFault(of node: NodeClient) -> NodeFault? {
        guard node.isUp, node.refusal == nil else { return nil }
        guard health.silent.contains(node.id) else { return node.writeFault }
        return NodeFault(.stalled, "is connected and does not answer: it is frozen, overloaded or cut off; check it with `redlock status`")
    }

    /// Counts the voters, and publishes a change before any caller can learn of it from an error.
    mutating func reviewHealth(at now: Instant) {
        if now >= health.nextQuarantineEnd { watch?.check(by: now) }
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
        let isOutage = voters.count < configuration.quorum.needed && (wasOutage || connecting.isOver)
        guard voters != health.voters || isOutage != wasOutage else { return }
        health.voters = voters
        health.outageSince = isOutage ? health.outageSince ?? now : nil
        publishOutage(at: now)
        planHealthCheck(at: now)
    }

    /// Lets any thread know whether locks can be taken. While connections get their chance, the former answer stands.
    func publishOutage(at now: Instant) {
        guard health.isPublished, health.outageSince != nil || health.voters.count >= configuration.quorum.needed else { return }
        let error = outage(at: now)
        coordinator.outage.withLock { $0 = error }
    }

    /// The nodes that are not asked for new locks, so that no tie waits for them.
    ///
    /// If the others are no quorum, nothing is gained by skipping a node, and it may answer in the next moment. Only when an outage has
    /// lasted as long as connecting may take do calls fail without asking.
    func skippedNodes(at now: Instant) -> NodeSet {
        if health.voters.subtracting(health.lagging).count >= configuration.quorum.needed { return health.lagging }
        guard let since = health.outageSince, now - since >= configuration.client.connectTimeout else { return .empty }
        return health.silent
    }

    // MARK: Silence

    /// A timer that is later than this shows that the process did not run.
    private static let longestLateness = Nanoseconds.milliseconds(100)

    /// Notes which nodes lag or are silent. Called from the timer, when the loop has just read what came.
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

    /// When `detectSilence` has something to do, if no answer comes before.
    var silenceDueAt: Instant {
        if let instant = health.confirmsSilenceAt { return instant }
        var next = Instant.distantFuture
        for node in nodes where node.isUp && !health.silent.contains(node.id) {
            guard let since = node.silentSince else { continue }
            next = min(next, since + (health.lagging.contains(node.id) ? silenceLimit : lagLimit(of: node)))
        }
        return next
    }

    /// A little less than an attempt's time, so that the outage is known when the attempt fails.
    private var silenceLimit: Nanoseconds { configuration.attemptTimeout - configuration.attemptTimeout / 16 }

    private func lagLimit(of node: NodeClient) -> Nanoseconds { min(node.replacementTimeout * 2, silenceLimit) }

    // MARK: For operators

    /// Plans to tell operators of a change, but not at once: a node that is soon back is not news.
    mutating func planHealthCheck(at now: Instant) { watch?.check(by: now + configuration.client.connectTimeout) }

    /// Logs what has changed since the last check, if one is due.
    mutating func checkHealth(at now: Instant) {
        guard watch?.takeCheck(at: now) == true else { return }
        compareClocks()
        for node in nodes {
            if let fault = servingFault(of: node) {
                guard watch?.noteFailure(of: node.id) == true else { continue }
                logger.log(.warning, "a node is connected but cannot vote", node: node.endpoint, reason: fault.detail)
            } else if serves(node), watch?.noteRecovery(of: node.id) == true {
                logger.log(.notice, "a node serves again", node: node.endpoint)
            }
        }
        let voters = health.voters.count
        guard let (level, message) = watch?.update(voters: voters, of: nodes.count, quorum: configuration.quorum) else { return }
        logger.log(level, message, reason: (outage(at: now) ?? report("\(voters) of \(nodes.count) nodes can vote")).details)
    }

    /// For the metrics.
    func report(at now: Instant) -> [MetricsReport.Node] {
        nodes.map { node in
            MetricsReport.Node(
                connections: serves(node) ? 1 : 0, requests: node.unanswered,
                quarantine: node.quarantineEnd(at: now).map { $0 - now } ?? .zero)
        }
    }
}
