extension WitnessReport {
    /// The command that asks a Cluster node for its view of the Cluster.
    static let clusterCommand = ["CLUSTER", "NODES"]

    /// Finds the owner of a hash slot in a Cluster node's reply to `clusterCommand`.
    ///
    /// - Parameters:
    ///   - witness: the address at which that node was asked, which stands in if it does not know its own.
    ///   - prefersHostnames: whether to use an announced host name instead of the IP address, as certificates need.
    init(clusterReply reply: RESPValue, from witness: NodeEndpoint.Address, slot: Int, prefersHostnames: Bool) throws(NodeFault) {
        if case .error(let text) = reply { throw Self.clusterFault(text) }
        let members = (reply.text ?? "").split(whereSeparator: \.isNewline).compactMap(ClusterMember.init)
        guard let myself = members.first(where: \.isMyself) else {
            throw NodeFault(.protocolViolation, "does not answer as a Cluster node does")
        }
        guard let owner = members.first(where: { $0.owns(slot) }) else {
            throw NodeFault(.notServing, "knows no owner of hash slot \(slot); check the Cluster with `redis-cli --cluster check`")
        }
        guard let address = owner.address(prefersHostname: prefersHostnames) ?? (owner.isMyself ? witness : nil) else {
            throw NodeFault(.notServing, "knows no address of the owner of hash slot \(slot)")
        }
        self.init(
            witnessID: String(myself.id), location: PrimaryLocation(address: address, epoch: owner.epoch, clusterNodeID: String(owner.id)))
    }

    private static func clusterFault(_ text: String) -> NodeFault {
        if text.contains("cluster support disabled") || text.hasPrefix("ERR unknown command") {
            return NodeFault(.unfit, "is not a node of a Redis Cluster; write redis:// for a single server")
        }
        if text.hasPrefix("NOPERM") {
            return NodeFault(.denied, "does not let this user read the Cluster's layout (\(NodeFault.safe(text))); grant +cluster|nodes")
        }
        return NodeFault(errorReply: text)
    }
}

/// One line of `CLUSTER NODES`: `ID IP:PORT@BUS[,HOSTNAME] FLAGS PRIMARY PING PONG EPOCH LINK SLOTS…`.
private struct ClusterMember {
    let id: Substring
    let isMyself: Bool
    let epoch: UInt64
    private let addressField: Substring
    private let slotFields: ArraySlice<Substring>

    init?(_ line: Substring) {
        let fields = line.split(separator: " ")
        guard fields.count >= 8, let epoch = UInt64(fields[6]) else { return nil }
        id = fields[0]
        addressField = fields[1]
        isMyself = fields[2].split(separator: ",").contains("myself")
        self.epoch = epoch
        slotFields = fields[8...]
    }

    /// Whether a hash slot is assigned to this Cluster node. A migrating slot belongs to its old node until the
    /// migration is complete.
    func owns(_ slot: Int) -> Bool { slotFields.contains { ClusterSlots.range(of: $0)?.contains(slot) == true } }

    /// The address at which clients reach this Cluster node; nil if it is unknown, as on a node that has never met
    /// another.
    func address(prefersHostname: Bool) -> NodeEndpoint.Address? {
        let parts = addressField.split(separator: ",", omittingEmptySubsequences: false)
        let hostAndPort = parts[0].prefix { $0 != "@" }
        guard let colon = hostAndPort.lastIndex(of: ":") else { return nil }
        let port = hostAndPort[colon...].dropFirst()
        if prefersHostname, parts.count > 1, let named = NodeEndpoint.Address(reportedHost: parts[1], port: port) { return named }
        return NodeEndpoint.Address(reportedHost: hostAndPort[..<colon], port: port)
    }
}
