/// The shards of a Cluster, as the primary of one of them has described them in `CLUSTER NODES`.
package struct ClusterShards {
    /// How many other primaries have hash slots.
    package let others: Int
    /// How many of those have no replica that could take over.
    package let othersWithoutReplica: Int
    /// How many of the others have not failed, and so could vote for a replica of the answering primary.
    package let electors: Int
    /// Whether the answering primary has a replica that could take over.
    package let hasReplica: Bool
    /// The primaries that have failed and own no slots, as after a crash and its failover.
    package let deadPrimaries: [(id: String, address: NodeEndpoint.Address?)]

    /// The flags of a replica that will not be promoted.
    private static let unfitFlags: Set<Substring> = ["fail", "noaddr", "nofailover"]

    /// How many votes a replica needs: a majority of all primaries that have hash slots, including the one that has failed.
    package var votesNeeded: Int { (others + 1) / 2 + 1 }

    package init(_ clusterNodes: String) {
        let members = ClusterView(clusterNodes).members
        let primaries = members.filter { !$0.isMyself && !$0.slots.isEmpty }
        let replicated = Set(members.filter { Self.unfitFlags.isDisjoint(with: $0.flags) }.map(\.primaryID))
        others = primaries.count
        othersWithoutReplica = primaries.count { !replicated.contains($0.id) }
        electors = primaries.count { !$0.hasFailed }
        hasReplica = members.contains { $0.isMyself && replicated.contains($0.id) }
        let dead = members.filter { !$0.isReplica && $0.hasFailed && $0.slots.isEmpty }
        deadPrimaries = dead.map { (id: NodeFault.safe(String($0.id)), address: $0.ipAddress) }.sorted { $0.id < $1.id }
    }
}
