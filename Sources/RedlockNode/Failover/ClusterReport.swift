extension WitnessReport {
    /// The commands that ask a Cluster node who owns the slots. Only `NODES` has epochs, and only `SLOTS` has the endpoints that
    /// the Cluster wants its clients to use (`cluster-preferred-endpoint-type`).
    package static let clusterCommands = [clusterViewCommand, ["CLUSTER", "SLOTS"]]
    static let clusterViewCommand = ["CLUSTER", "NODES"]

    /// Finds the owner of a hash slot in a Cluster node's replies to `clusterCommands`.
    ///
    /// - Parameters:
    ///   - replies: the reply to `CLUSTER SLOTS` may be missing or an error, so an ACL need not allow that command.
    ///   - witness: the address at which that node was asked.
    ///   - prefersHostnames: whether an announced host name comes before all other addresses, as certificates need.
    package init(
        clusterReplies replies: [RESPValue], from witness: NodeEndpoint.Address, slot: Int, prefersHostnames: Bool, of spelling: URLSpelling
    )
        throws(NodeFault)
    {
        if case .error(let text)? = replies.first { throw Self.clusterFault(text, of: spelling) }
        let view = ClusterView(replies.first?.text ?? "")
        guard let myself = view.myself else { throw NodeFault(.protocolViolation, "does not respond as a Cluster node does") }
        guard let owner = view.owner(ofSlot: slot) else {
            throw NodeFault(
                .notServing, "knows no owner of hash slot \(slot); check the Cluster with `redis-cli --cluster check HOST:PORT`")
        }
        let preferred = replies.dropFirst().first.flatMap { Self.endpoint(of: owner, in: $0, from: witness) }
        var addresses = [prefersHostnames ? owner.namedAddress : nil, preferred, owner.ipAddress, owner.namedAddress].compactMap(\.self)
        if addresses.isEmpty, owner.isMyself { addresses = [witness] }
        guard !addresses.isEmpty else { throw NodeFault(.notServing, "knows no address of the owner of hash slot \(slot)") }
        self.init(
            witnessID: String(myself.id),
            primary: NamedPrimary(epoch: owner.epoch, addresses: addresses, id: .clusterNode(String(owner.id))))
        lacksOptionalRight = replies.last?.isDenial == true
    }

    /// The endpoint of a primary in a reply to `CLUSTER SLOTS`, whose entries are `[FIRST, LAST, [ENDPOINT, PORT, ID, …], …]`.
    private static func endpoint(of owner: ClusterView.Member, in reply: RESPValue, from witness: NodeEndpoint.Address)
        -> NodeEndpoint.Address?
    {
        guard case .array(let entries) = reply, case .host(let witnessHost, _) = witness else { return nil }
        for case .array(let entry) in entries where entry.count >= 3 {
            guard case .array(let node) = entry[2], node.count >= 3, node[2].text?[...] == owner.id else { continue }
            guard case .integer(let port) = node[1] else { return nil }
            // No endpoint stands for the host that was asked. `?` stands for a missing host name, and is no valid host.
            let host = node[0].text.flatMap { $0.isEmpty ? nil : $0 } ?? witnessHost
            return NodeEndpoint.Address(reportedHost: host, port: "\(port)")
        }
        return nil
    }

    private static func clusterFault(_ text: String, of spelling: URLSpelling) -> NodeFault {
        if text.contains("cluster support disabled") || text.hasPrefix("ERR unknown command") {
            return NodeFault(
                .unfit,
                "is not a node of a Redis Cluster; for a single server, leave +cluster out of the URL, \(SharedSettings.inAllClients)")
        }
        if text.hasPrefix("NOPERM") {
            return NodeFault(
                denial: "does not let this user read the Cluster's layout (\(NodeFault.safe(text))); grant +cluster|nodes +cluster|slots")
        }
        return NodeFault(errorReply: text, of: spelling)
    }
}
