/// Faults of a primary that witnesses have named. The URL does not show that server, so the message must.
extension NodeEndpoint {
    /// The fault of this node if the server at `address` has `fault`.
    func fault(_ fault: NodeFault, ofPrimaryAt address: Address?) -> NodeFault {
        guard let address, hasWitnesses, fault.kind != .tooBusy, fault.kind != .closed else { return fault }
        return fault.reworded("has its primary at \(address.text), which \(fault.detail)").about(address, as: .primary)
    }

    /// The fault of this node if no address of its primary could be used.
    ///
    /// - Parameter faults: each address with its fault, the most promising first. Not empty.
    func fault(connectingToPrimary faults: [(address: Address, fault: NodeFault)]) -> NodeFault {
        // A server that has answered says more than an address that leads nowhere.
        if let answered = faults.first(where: { $0.fault.kind != .notConnected }) {
            return fault(answered.fault, ofPrimaryAt: answered.address)
        }
        let first = fault(faults[0].fault, ofPrimaryAt: faults[0].address)
        guard hasWitnesses else { return first }
        let others = faults.dropFirst().map { "\($0.address.text) \($0.fault.detail)" }
        let remedy =
            isCluster
            ? "let it announce an address that clients can reach (cluster-announce-ip and -port, or cluster-announce-hostname)"
            : "let the Sentinels monitor an address that clients can reach (sentinel monitor, replica-announce-ip and -port)"
        let clauses = others + ["if that server is running, \(remedy)"]
        let detail = clauses.reduce(first.detail) { $0 + ($0.hasSuffix("?") ? " " : "; ") + $1 }
        return NodeFault(first.kind, detail, causes: Set(faults.flatMap(\.fault.causes)), symptoms: first.symptoms)
    }

    /// The fault of a server that was found as this node's primary, and is a replica.
    var replicaFault: NodeFault {
        let detail =
            switch failover?.discovery {
            case .sentinel?:
                "is a replica; if that lasts longer than a failover, the Sentinels monitor the wrong server: "
                    + "follow \"Replace or re-point Sentinels\" in the runbook"
            case .cluster?: "is a replica, because a failover is under way"
            case .address?, nil: "routes to a replica at \(address.text): a failover is under way, or this is the endpoint for readers"
            }
        return NodeFault(.notServing, detail, symptoms: [.replica])
    }
}
