import CommandOutput
import RedlockCore
import RedlockNode

/// The doctor's checks of nodes that fail over (Guarantees.md#assumptions, B1 and B2).
extension Diagnosis {
    /// The shortest `repl-backlog-ttl` that keeps a promotion visible for longer than a lookup is valid (F4b).
    private static let leastBacklogSeconds: Int64 = 10

    /// The findings about nodes that fail over. Empty if all nodes are plain.
    var failover: [Finding] {
        let judges = [
            lookupFinding, dissentFinding, sharedHostFinding, announcementFinding, replicaFinding, sentinelElectionFinding,
            clusterElectionFinding, coverageFinding, deadPrimaryFinding,
            shutdownFinding, distanceFinding, backlogFinding,
        ]
        return judges.flatMap(failoverFindings)
    }

    /// The findings about the ACL permissions on Sentinels.
    var sentinelRights: [Finding] { failoverFindings(sentinelRightsFinding) }

    private func failoverFindings(_ judge: (NodeFacts, NodeFacts.Failover) -> Finding?) -> [Finding] {
        nodeFindings { node in node.failover.flatMap { judge(node, $0) } }
    }

    /// States how the primary is found, how long a failover pauses locks, and what the doctor has to take on trust.
    private func lookupFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        let settings = failover.settings
        let delay = settings.delay ?? .zero
        let timing = FailoverTiming(delay: delay, longestLock: deployment.longestLock, drift: deployment.drift)
        let pause = "a new primary pauses for \(timing.pause.duration.countdown)"
        guard settings.witnesses.count >= NodeEndpoint.Failover.fewestWitnesses else {
            let source = settings.witnesses.count < 2 ? "its endpoint routes" : "its \(settings.witnessNoun) route"
            return Finding(
                .failover, .ok,
                "\(pause); it cannot be checked that \(source) to an old primary for at most \(delay.duration.text)")
        }
        let survey = failover.witnesses
        guard let named = survey.primary else {
            return Finding.unknown(.failover, doubt: "no majority of its \(settings.witnessNoun) reports the same primary")
        }
        // Of the addresses that a Cluster has for a server, a client uses one that it can reach.
        let primary = failover.status?.failover?.location.address ?? named.addresses[0]
        let tolerance = survey.spare == 0 ? "" : ", and \(survey.spare) of them may fail"
        return Finding(.failover, .ok, "a majority of its \(settings.witnessNoun) reports \(primary.text)\(tolerance); \(pause)")
    }

    /// Warns if a Cluster's primary was reached only because the URL lists it. Its successor may not be listed.
    private func announcementFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard case .cluster = failover.settings.discovery, let used = failover.status?.failover?.location.address else { return nil }
        let survey = failover.witnesses
        let announced = survey.answers.filter(survey.agrees).flatMap { $0.report?.primary.addresses ?? [] }
        guard failover.settings.witnesses.contains(used), let first = announced.first, !announced.contains(used) else { return nil }
        return Finding(
            .failover, .warning,
            "its primary was reached at \(used.text) from the URL, but not at \(first.text), which the Cluster announces",
            "let each server announce an address that clients can reach (cluster-announce-ip, cluster-announce-port); with TLS, "
                + "one that its certificate is for (cluster-announce-hostname)",
            why: "After a failover to a server that the URL does not list, clients know only the announced address.")
    }

    private func replicaFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard node.refusal == nil, let server = node.server else { return nil }
        guard server.replicas == 0 else {
            return Finding.unknown(
                .failover,
                doubt: "replicas are not examined; check that each has maxmemory-policy noeviction, and the primary's users and time",
                why: "Settings and users are not replicated, so after a failover those of the replica apply.")
        }
        return Finding(
            .failover, .warning, "its primary shows no replica",
            "start or add a replica; a managed service may have one that it does not show",
            why: "Locks are safe without a replica, but nothing can take over if the primary is lost. Adding the first one can pause locks."
        )
    }

    /// States whether the locks depend on the Cluster's other shards, and warns if one of those cannot fail over.
    private func coverageFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard let shards = node.server?.clusterNodes?.text.map(ClusterShards.init), shards.others > 0 else { return nil }
        let setting = "cluster-require-full-coverage"
        let effect = "all locks stop while any other shard has no primary"
        let why = "A Cluster that requires full coverage rejects every key while one hash slot is not served."
        guard let isRequired = failover.requiresFullCoverage else {
            return Finding.unknown(.failover, "\(setting) is not known (+config|get); if it is yes, \(effect)", why: why)
        }
        guard isRequired else { return nil }
        let exposed = shards.othersWithoutReplica
        if exposed == 0, deployment.hasVoters {
            return Finding(
                .failover, .ok,
                "\(setting) is yes, so all voters reject locks from when the Cluster declares a primary failed until its replica is elected; "
                    + "with no, the other voters continue", why: why)
        }
        guard exposed > 0 else { return Finding(.failover, .ok, "\(setting) is yes, so \(effect); each has a replica", why: why) }
        return Finding(
            .failover, .warning, "\(setting) is yes, so \(effect), and \(exposed) of them \(exposed == 1 ? "has" : "have") no replica",
            "give each shard a replica; or, if the Cluster's other users can work with a part of their keys, "
                + node.configRemedy("\(setting) no"),
            why: why)
    }

    /// Warns of Cluster nodes that rule out every heir, because they cannot say whether they import the locks' slot.
    private func deadPrimaryFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard let dead = node.server?.clusterNodes?.text.map(ClusterShards.init)?.deadPrimaries, !dead.isEmpty else { return nil }
        let names = dead.map { $0.address?.text ?? $0.id }.joined(separator: ", ")
        let commands = dead.map { "`CLUSTER FORGET \($0.id)`" }.joined(separator: " and ")
        return Finding(
            .failover, .warning, "every planned failover will pause locks, because the Cluster lists a dead primary: \(names)",
            "start it; or, if it is gone for good, send \(commands) to every other server within a minute",
            why: "A failover is proved lossless only if every primary responds, even one without slots.")
    }

    private func shutdownFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard failover.failsOverAtShutdown else { return nil }
        return Finding(
            .failover, .warning, "shutdown-on-sigterm has failover, and such a failover pauses locks",
            "run CLUSTER FAILOVER on the replica before you stop a primary, and take failover out of that setting on every server",
            why: "The old primary exits before clients can ask it whether the failover has lost anything.")
    }

    /// Says if this machine is too far away to prove an heir, because a round trip counts as a lead of the heir's clock (F6).
    private func distanceFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        let limit = FailoverTiming.greatestLead
        // A client repeats its proof, so its best round trip decides.
        guard let best = node.roundTrips.first, best * 2 > limit else { return nil }
        let distance = "with a round trip of \(best.duration.latency) from this machine"
        let why =
            "A failover is proved lossless only if a round trip and the lead of the new primary's clock stay within \(limit.duration.text)."
        // The last fifth of the limit is left for the clocks.
        guard best * 5 > limit * 4 else {
            return Finding(.failover, .ok, "\(distance), a second planned failover within twice max-ttl can pause locks", why: why)
        }
        return Finding(
            .failover, .warning, "\(distance), even a planned failover can pause locks",
            "keep one client with this prefix connected near the servers during a planned failover", why: why)
    }

    private func backlogFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard node.server != nil else { return nil }
        let least = Self.leastBacklogSeconds
        guard let seconds = failover.backlogTTL else {
            return Finding.unknown(.failover, "repl-backlog-ttl is not known (+config|get); it must be 0, or \(least) or more")
        }
        guard (1..<least).contains(seconds) else { return nil }
        return Finding(
            .failover, .error, "repl-backlog-ttl is \(seconds); it must be 0, or \(least) or more",
            node.configRemedy("repl-backlog-ttl 3600"),
            why: "Risk: two clients can hold the same lock, because the server soon forgets that it was promoted.")
    }
}
