import RedlockCore
import RedlockNode
import RedlockNodeModel
import VirtualTime

// Behind Sentinels or in a Cluster, clients find a node's primary by asking witnesses. Each witness is a server with a
// view of its own, which follows the truth late. After a failover, a majority of the listed witnesses knows of it within
// `Fault.Failover.spreadsWithin`. The others may dissent until the next failover, or for good: they are dead, silent or
// uninformed. No witness returns to an older epoch (B1).
//
// The checkers are told of no impairment but the failover itself and its pause. So they reject a client that gets no
// locks although a majority names a primary that it can reach.

/// The two servers of a node that has witnesses, with its Sentinels or the other primaries of its Cluster.
struct WitnessedGroup {
    /// The node's two servers, followed by the `bystanders`.
    let members: [SimulatedServer]
    /// The witnesses in the node's URL, in that order.
    let listed: [SimulatedServer]
    /// The epoch of the latest failover.
    var epoch: UInt64
    /// The epoch in which the locks' slot last began to migrate.
    var lastMigrationEpoch: UInt64?

    /// The members that never store a lock.
    var bystanders: [SimulatedServer] { Array(members.dropFirst(2)) }
}

extension Simulator {
    /// The name under which Sentinels monitor a node's primary.
    static let primaryName = "locks"
    /// The port of every server and Sentinel, since each has a host of its own.
    static let port = 6379
    private static let sentinelInfoPeriod: Int64 = 1_000_000_000

    // MARK: Forming a group

    /// Gives a node that has its two servers Sentinels, or makes them a shard of a Cluster.
    func addWitnesses(to node: Int, drawing random: inout PRNG) {
        let isCluster = options.deployment.discovery == .cluster
        let bystanders = (0..<options.deployment.witnesses - (isCluster ? 1 : 0)).map { index in
            SimulatedServer(servers[node].node, number: node, member: 2 + index, clock: servers[node].clock)
        }
        let members = [servers[node], standbys[node].server] + bystanders
        var listed = bystanders
        if isCluster {
            // A URL lists one server of the locks' shard, or both.
            listed = members
            listed.remove(at: random.pick([0, 1, members.count - 1]))
        }
        let epoch = isCluster ? UInt64(bystanders.count + 1) : 0
        let group = WitnessedGroup(members: members, listed: listed.rotated(by: random.below(listed.count)), epoch: epoch)
        groups.append(group)
        if isCluster { formCluster(of: group) } else { startSentinels(of: group) }
    }

    private func startSentinels(of group: WitnessedGroup) {
        let primary = announcedAddress(of: group.members[0])
        for witness in group.bystanders {
            witness.server.sentinel = SimulatedSentinel(id: witness.server.runID, monitoring: primary, as: Self.primaryName)
        }
        readRunIDs(in: group)
    }

    /// Lets each Sentinel read the run ID of the server that it monitors, now and then.
    private func readRunIDs(in group: WitnessedGroup) {
        guard !isOver else { return }
        for server in group.members.prefix(2) where server.isUp {
            for witness in group.bystanders where witness.server.sentinel?.monitored == announcedAddress(of: server) {
                witness.server.sentinel?.runID = server.server.runID
            }
        }
        queue.push(at: now + Self.sentinelInfoPeriod) { self.readRunIDs(in: group) }
    }

    private func announcedAddress(of server: SimulatedServer) -> SimulatedSentinel.Address {
        let host = options.deployment.preferredEndpoint == .hostname ? server.hostname : server.ip
        return SimulatedSentinel.Address(host: host, port: Self.port)
    }

    /// Divides the slots evenly. The first shard is the node's two servers, and gets the range with the locks' slot.
    private func formCluster(of group: WitnessedGroup) {
        let primaries = [group.members[0]] + group.bystanders
        let ranges = primaries.indices.map { index in
            index * ClusterSlots.count / primaries.count...(index + 1) * ClusterSlots.count / primaries.count - 1
        }
        let slot = ClusterSlots.slot(of: options.keyPrefix.utf8)
        let ordered = ranges.filter { $0.contains(slot) } + ranges.filter { !$0.contains(slot) }
        let shards = primaries.indices.map { index in
            SimulatedClusterNode.Shard(slots: ordered[index], primary: primaries[index].member, epoch: group.epoch - UInt64(index))
        }
        // Clients fall back on a host name, which would hide these mutants.
        let hidesHostnames = mutant == .ownAddressBelieved || mutant == .preferredEndpointIgnored
        let members = group.members.map { server in
            SimulatedClusterNode.Member(
                id: server.server.runID, ip: server.ip, port: Self.port, busPort: Self.port + 10_000,
                hostname: hidesHostnames ? server.ip : server.hostname,
                shard: max(server.member - 1, 0))
        }
        for server in group.members {
            server.server.cluster = SimulatedClusterNode(of: server.member, members: members, shards: shards)
            server.server.cluster?.preferredEndpoint = mutant == .preferredEndpointIgnored ? .ip : options.deployment.preferredEndpoint
        }
    }

    // MARK: Changes

    /// Begins a new epoch with the node's current primary, and plans when each witness learns of it.
    func announceFailover(_ fault: Fault, from former: SimulatedServer) {
        if options.deployment.hasVoters { return announceVoter(fault) }
        guard fault.node < groups.count else { return }
        let bystanders = groups[fault.node].bystanders.rotated(by: fault.failover.leader)
        // Dissent from an earlier failover ends, or two minorities could add up to a majority.
        for witness in bystanders {
            revive(witness)
            witness.server.sentinel?.finishFailover()
        }
        bystanders[0].server.sentinel?.learn(primary: announcedAddress(of: former), epoch: groups[fault.node].epoch)
        groups[fault.node].epoch += fault.failover.skipsEpoch ? 2 : 1
        inform(servers[fault.node])
        lead(fault, by: bystanders[0])

        // In a Cluster, the former primary is one of the minority.
        let minority = options.deployment.witnesses / 2 - (options.deployment.discovery == .cluster ? 1 : 0)
        for witness in bystanders.dropLast(minority) {
            queue.push(at: now + network.between(0, fault.failover.spreadsWithin)) { self.inform(witness) }
        }
        for witness in bystanders.suffix(minority) { dissent(witness, by: fault.failover) }
    }

    /// Makes a Sentinel the leader of a failover, until the replicas have synchronized.
    private func lead(_ fault: Fault, by leader: SimulatedServer) {
        let promoted = announcedAddress(of: servers[fault.node])
        leader.server.sentinel?.promote(promoted, epoch: groups[fault.node].epoch)
        unlessCalm(after: fault.failover.synchronizesFor) { leader.server.sentinel?.finishFailover() }
    }

    private func dissent(_ witness: SimulatedServer, by failover: Fault.Failover) {
        switch failover.minority {
        case .dead:
            serverDied(witness)
            witness.isUp = false
        case .silent: witness.isFrozen = true
        case .uninformed: break
        }
        unlessCalm(after: failover.dissentsFor) {
            self.revive(witness)
            self.queue.push(at: self.now + failover.spreadsWithin) { self.inform(witness) }
        }
    }

    private func revive(_ witness: SimulatedServer) {
        thaw(witness)
        start(witness)
    }

    /// Schedules the end of a state that must not keep clients from their locks. One that lasts into the calm stays, so
    /// that the final liveness test meets it.
    func unlessCalm(after span: Int64, _ body: @escaping () -> Void) {
        queue.push(at: now + span) { if !self.isCalm { body() } }
    }

    /// Tells a Sentinel or a Cluster node the current primary of its group. Does nothing to other servers.
    func inform(_ witness: SimulatedServer) {
        if options.deployment.hasVoters { return informVoter(witness) }
        guard witness.number < groups.count else { return }
        let primary = servers[witness.number]
        let address = announcedAddress(of: primary)
        witness.server.sentinel?.learn(primary: address, epoch: groups[witness.number].epoch)
        witness.server.cluster?.learn(primary: primary.member, epoch: groups[witness.number].epoch)
    }

    /// Gives a Cluster node that restarts a new IP address, as a pod gets one.
    func move(_ server: SimulatedServer) {
        guard server.number < groups.count, options.deployment.serversMove else { return }
        server.moves += 1
        say("\(server.hostname) returns at \(server.ip)")
        guard mutant != .ownAddressBelieved else { return }
        let ip = server.ip
        for other in groups[server.number].members { other.server.cluster?.learn(ip: ip, of: server.member) }
    }
}

extension Array {
    fileprivate func rotated(by distance: Int) -> [Element] { indices.map { self[($0 + distance) % count] } }
}
