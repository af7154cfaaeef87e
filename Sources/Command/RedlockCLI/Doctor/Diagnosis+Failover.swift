import CommandOutput
import RedlockCore
import RedlockNode

/// The doctor's checks of nodes that fail over (Guarantees.md#assumptions, B1 and B2).
extension Diagnosis {
    /// The shortest `repl-backlog-ttl` that keeps a promotion visible for longer than a lookup is valid (F4b).
    private static let leastBacklogSeconds: Int64 = 10

    /// The findings about nodes that fail over. Empty if all nodes are plain.
    var failover: [Finding] {
        [lookupFinding, witnessFinding, replicaFinding, backlogFinding].flatMap { judge in
            nodeFindings { node in node.failover.flatMap { judge(node, $0) } }
        }
    }

    /// States how the primary is found, how long a failover pauses locks, and what the doctor has to take on trust.
    private func lookupFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        let settings = failover.settings
        let delay = settings.delay ?? .zero
        let timing = FailoverTiming(delay: delay, longestLock: deployment.longestLock, drift: deployment.drift)
        let pause = "a new primary pauses for \(timing.pause.duration.countdown)"
        guard settings.witnesses.count >= NodeEndpoint.Failover.fewestWitnesses else {
            let source = settings.witnesses.isEmpty ? "its address leads" : "its \(settings.witnessNoun) lead"
            return Finding(
                .failover, .ok,
                "\(pause); it cannot be checked that \(source) to a former primary for at most \(delay.duration.text)")
        }
        guard let primary = failover.status?.failover?.location.address.text else {
            return Finding(.failover, .ok, "not known: no client can connect")
        }
        return Finding(.failover, .ok, "a majority of its \(settings.witnessNoun) names \(primary); \(pause)")
    }

    private func witnessFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        // Without a majority, the check of reachability names every witness already.
        guard node.server != nil, !failover.absentWitnesses.isEmpty else { return nil }
        let settings = failover.settings
        return Finding(
            .failover, .warning,
            "\(failover.absentWitnesses.count) of its \(settings.witnesses.count) listed \(settings.witnessNoun) cannot be asked: "
                + failover.absentWitnesses.joined(separator: "; "),
            "start them again at the same addresses",
            why: "The node votes only while a majority of the listed \(settings.witnessNoun) names its primary.")
    }

    private func replicaFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard node.refusal == nil, node.server?.replicas == 0 else { return nil }
        return Finding(
            .failover, .warning, "its primary shows no replica",
            "start or add a replica; a managed service may have one that it does not show",
            why: "Locks are safe without a replica, but nothing can take over if the primary is lost.")
    }

    private func backlogFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard node.server != nil else { return nil }
        let least = Self.leastBacklogSeconds
        guard let seconds = failover.backlogTTL else {
            return Finding(.failover, .ok, "repl-backlog-ttl is not known (+config|get); it must be 0, or \(least) or more")
        }
        guard (1..<least).contains(seconds) else { return nil }
        return Finding(
            .failover, .error, "repl-backlog-ttl is \(seconds); it must be 0, or \(least) or more",
            Self.configRemedy("repl-backlog-ttl 3600"),
            why: "Risk: two clients can hold the same lock, because the server soon forgets that it was promoted.")
    }
}

extension NodeEndpoint.Failover {
    /// The plural noun for the hosts that the URL lists.
    fileprivate var witnessNoun: String {
        if case .cluster = discovery { "Cluster nodes" } else { "Sentinels" }
    }
}
