import RedlockCore
import RedlockHistory
import RedlockNode
import RedlockNodeModel
import VirtualTime

// With voters, the run's three nodes are the shards of one Cluster, and clients have one URL. It lists the first server of
// each shard, so the nodes' own servers are the witnesses of all of them.

extension Simulator {
    static let voters = ClusterVoter.all(count: 3) ?? []

    /// The Cluster's six servers, in the order of its members.
    var votingServers: [SimulatedServer] { allServers.sorted { ($0.number, $0.member) < ($1.number, $1.member) } }

    private func clusterIndex(of server: SimulatedServer) -> Int { server.number * 2 + server.member }

    /// Divides the slots evenly among the nodes.
    func formVotingCluster() {
        voterEpochs = servers.indices.map { UInt64($0 + 1) }
        let shards = servers.indices.map { node in
            SimulatedClusterNode.Shard(
                slots: node * ClusterSlots.count / servers.count...(node + 1) * ClusterSlots.count / servers.count - 1,
                primary: clusterIndex(of: servers[node]), epoch: voterEpochs[node])
        }
        let members = votingServers.map { server in
            SimulatedClusterNode.Member(
                id: server.server.runID, ip: server.ip, port: Self.port, busPort: Self.port + 10_000, hostname: server.hostname,
                shard: server.number)
        }
        for server in votingServers {
            server.server.cluster = SimulatedClusterNode(of: clusterIndex(of: server), members: members, shards: shards)
            server.server.cluster?.preferredEndpoint = options.deployment.preferredEndpoint
        }
    }

    /// Gives a voter's current primary a new epoch, and plans when the other shards learn of it. A former primary learns
    /// when it steps down.
    func announceVoter(_ fault: Fault) {
        voterEpochs[fault.node] = (voterEpochs.max() ?? 0) + 1
        informVoter(servers[fault.node])
        for server in votingServers where server.number != fault.node || server.server.isReplica {
            queue.push(at: now + network.between(0, fault.failover.spreadsWithin)) { self.informVoter(server, about: [fault.node]) }
        }
    }

    /// Tells the checkers of the only pauses that a run of `upgrades` may have.
    ///
    /// A lookup fails if the epoch changes between the witnesses' answers and the primary's. Where host names are announced, it
    /// first waits out its timeout at the primary's private IP address. The next lookup may then be too late for F4c. A term
    /// that begins in the resulting pause has to pause as well (F4c, F6).
    func excusePause(of node: Int, from old: TermMarker, to new: TermMarker) {
        let deployment = options.deployment
        guard deployment.trouble == .upgrades, deployment.hasVoters, deployment.preferredEndpoint == .hostname else { return }
        let timing = options.failoverTiming
        let isOnlyEpochNew = new.term.runID == old.term.runID && new.term.replicationID == old.term.replicationID
        let isEpochFoundLate = isOnlyEpochNew && new.since - old.lookedUp >= timing.lookupValidity
        let beginsInExcusedPause = excusedPauses[node] == old.since && !old.hasOutlasted(pause: timing.pause)
        guard isEpochFoundLate || beginsInExcusedPause else { return }
        excusedPauses[node] = new.since
        impair([node], .restarting, until: now)
    }

    /// Tells a server the current primaries of these nodes, or of all.
    func informVoter(_ server: SimulatedServer, about nodes: [Int]? = nil) {
        for node in nodes ?? Array(servers.indices) {
            server.server.cluster?.learn(primary: clusterIndex(of: servers[node]), epoch: voterEpochs[node])
        }
    }
}
