import RedlockCore
import RedlockNode

/// The doctor's checks of whether Sentinels or a Cluster could replace a failed primary.
extension Diagnosis {
    private static let whyElectionsMatter = "Locks are safe all the same, but the node stops voting for as long as its primary is down."

    /// Warns if none of the listed Sentinels could lead a failover.
    func sentinelElectionFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard case .sentinel(_, let name, _) = failover.settings.discovery, let first = failover.sentinels.first else { return nil }
        let candidates = failover.sentinels.filter { $0.hasQuorum != false && $0.hasReplica != false }
        guard candidates.isEmpty else {
            if candidates.contains(where: { $0.hasQuorum == true && $0.hasReplica == true }) { return nil }
            return .unknown(
                .failover, doubt: "whether its Sentinels could fail over (+sentinel|ckquorum +sentinel|replicas)",
                why: Self.whyElectionsMatter)
        }
        // A primary without replicas has a finding of its own.
        let sentinel = failover.sentinels.first { $0.hasQuorum != false } ?? first
        if sentinel.hasQuorum != false, node.server?.replicas == 0 { return nil }
        let (cause, remedy) = Self.obstacle(of: sentinel, name: Quoting.redisWord(name.utf8), isPrimaryUp: node.server != nil)
        return Finding(
            .failover, .warning, "its Sentinels could not fail over: \(sentinel.address.text) \(cause)", remedy,
            why: Self.whyElectionsMatter)
    }

    private static func obstacle(of sentinel: SentinelReadiness, name: String, isPrimaryUp: Bool) -> (cause: String, remedy: String) {
        let known = sentinel.knownSentinels
        // Sentinels find each other and the replicas through the primary, so this causes the other obstacles too.
        if isPrimaryUp, !sentinel.seesPrimary {
            return (
                "cannot reach the primary, or cannot log in to it",
                "let the Sentinels reach the servers; if those need credentials, send each Sentinel `SENTINEL SET \(name) auth-pass PASSWORD`, "
                    + "and auth-user for an ACL user"
            )
        }
        if sentinel.quorum > known {
            let lower = known < 3 ? "" : "; or send each `SENTINEL SET \(name) quorum \(known / 2 + 1)`"
            return (
                "needs a quorum of \(sentinel.quorum), but knows only \(known) \(known == 1 ? "Sentinel" : "Sentinels")",
                "run more Sentinels, and let them use the primary's channel __sentinel__:hello to find each other\(lower)"
            )
        }
        if sentinel.hasQuorum == false {
            return (
                "reaches too few of the \(known) Sentinels that it knows",
                "let all Sentinels reach and log in to each other; if some are gone for good, send `SENTINEL RESET \(name)` to each of "
                    + "the others, 30 s apart"
            )
        }
        return (
            "knows no replica that it may promote",
            "start a replica that the Sentinels can reach and log in to, with a replica-priority above 0"
        )
    }

    /// Warns if a Cluster could not promote a replica of the locks' primary.
    func clusterElectionFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard node.refusal == nil, let server = node.server, let shards = server.clusterNodes?.text.map(ClusterShards.init) else {
            return nil
        }
        if shards.electors < shards.votesNeeded {
            let remedy =
                shards.others < 2
                ? "give the Cluster three or more shards with hash slots, unless a managed service promotes replicas without an election"
                : "repair the failed primaries, which `redis-cli --cluster check HOST:PORT` shows"
            return Finding(
                .failover, .warning,
                "its Cluster could not fail over: an election needs the votes of \(shards.votesNeeded) of its \(shards.others + 1) "
                    + "primaries, and \(shards.electors) would be left", remedy, why: Self.whyElectionsMatter)
        }
        // A primary without replicas has a finding of its own.
        guard !shards.hasReplica, server.replicas ?? 0 > 0 else { return nil }
        return Finding(
            .failover, .warning, "its Cluster could not fail over: each replica of its primary has failed, or may not be promoted",
            "start a replica with cluster-replica-no-failover no", why: Self.whyElectionsMatter)
    }
}
