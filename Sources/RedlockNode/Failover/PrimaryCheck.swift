import RedlockCore

/// Judges what a server says about itself and about a Cluster, for lookups of one node's primary. A pure value.
struct PrimaryCheck {
    let endpoint: NodeEndpoint
    /// The hash slot whose owner is the primary, in a Cluster.
    let slot: Int

    /// Throws unless `server` is a primary, and the one that the witnesses have named. In a Cluster, the server itself
    /// must also agree that it owns the hash slot.
    func requirePrimary(_ server: ServerIdentity, at location: PrimaryLocation) throws(NodeFault) {
        let otherServer = NodeFault(.notConnected, "routes to a different server than the one that was reported")
        if case .process(let runID)? = location.id, runID != server.runID { throw otherServer }
        if case .clusterNode(let id)? = location.id, let other = ClusterView(server.clusterNodes?.text ?? "").myself, other.id != id {
            throw otherServer
        }
        if server.role == "slave" { throw endpoint.replicaFault }
        guard endpoint.isCluster else { return }
        let report = try clusterReport(in: [server.clusterNodes ?? .null], from: location.address)
        // After a slot has moved, other nodes briefly report its new owner with an old epoch, which an old term may have had.
        guard report.isOfPrimary, report.primary.id == location.id, report.primary.epoch == location.epoch else {
            throw NodeFault(.notServing, "disagrees with the other Cluster nodes about its slot, as it does briefly after a change")
        }
    }

    /// What a Cluster node's replies say about the owner of the hash slot.
    func clusterReport(in replies: [RESPValue], from witness: NodeEndpoint.Address) throws(NodeFault) -> WitnessReport {
        try WitnessReport(clusterReplies: replies, from: witness, slot: slot, prefersHostnames: endpoint.tls != nil, of: endpoint.spelling)
    }
}
