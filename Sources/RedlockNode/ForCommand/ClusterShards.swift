/// The shards of a Cluster other than that of the node that has answered `CLUSTER NODES`.
package struct ClusterShards {
    /// How many other primaries have hash slots.
    package let others: Int
    /// How many of those have no replica that could take over.
    package let othersWithoutReplica: Int
    /// The primaries that have failed and own no slots, as after a crash and its failover.
    package let deadPrimaries: [(id: String, address: NodeEndpoint.Address?)]

    /// The flags of a replica that will not be promoted.
    private static let unfitFlags: Set<Substring> = ["fail", "noaddr", "nofailover"]

    package init(_ clusterNodes: String) {
        let members = ClusterView(clusterNodes).members
        let primaries = members.filter { !$0.isMyself && !$0.slots.isEmpty }
        let replicated = Set(members.filter { Self.unfitFlags.isDisjoint(with: $0.flags) }.map(\.primaryID))
        others = primaries.count
        othersWithoutReplica = primaries.count { !replicated.contains($0.id) }
        let dead = members.filter { !$0.isReplica && $0.hasFailed && $0.slots.isEmpty }
        deadPrimaries = dead.map { (id: NodeFault.safe(String($0.id)), address: $0.ipAddress) }.sorted { $0.id < $1.id }
    }
}
