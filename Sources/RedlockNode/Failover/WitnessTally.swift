/// The address and the configuration epoch under which a failover node's current primary was found.
package struct PrimaryLocation: Hashable, Sendable {
    package var address: NodeEndpoint.Address
    /// The configuration epoch, which Sentinel or the Cluster raises at each failover; 0 for a node that is reached
    /// through a single address.
    package var epoch: UInt64 = 0
    /// The primary's id in a Cluster, which identifies it however its address is spelled; nil outside of a Cluster.
    package var clusterNodeID: String?

    /// Whether two reports of a failover node's primary name the same server under the same configuration epoch.
    func agrees(with other: PrimaryLocation) -> Bool {
        guard epoch == other.epoch, clusterNodeID == other.clusterNodeID else { return false }
        return clusterNodeID != nil || address == other.address
    }
}

/// What one witness, a Sentinel or a Cluster node, says about the primary.
struct WitnessReport: Hashable {
    /// The id of the reporting Sentinel or Cluster node, so that one that is listed under two names counts once.
    var witnessID: String
    var location: PrimaryLocation
}

/// Counts which primary each witness (a Sentinel or a Cluster node) reports in one lookup, until a majority of
/// the listed witnesses agrees or no longer can. A pure value.
///
/// Any two majorities share a witness, and a witness never returns to an older epoch. So once a lookup has
/// found a new primary, no later one finds the former (assumption B1, with a delay D of 0).
struct WitnessTally {
    private let witnesses: [NodeEndpoint.Address]
    /// What error messages call the servers that are asked for the primary: "Sentinels" or "Cluster nodes".
    private let noun: String
    private var results: [Result<WitnessReport, NodeFault>?]

    init(of witnesses: [NodeEndpoint.Address], noun: String) {
        self.witnesses = witnesses
        self.noun = noun
        results = Array(repeating: nil, count: witnesses.count)
    }

    private var majority: Int { witnesses.count / 2 + 1 }

    private var reports: [WitnessReport] { results.compactMap { try? $0?.get() } }

    /// Records which primary the Sentinel or Cluster node at `index` reports, or why it reports none. Only its
    /// first result counts.
    mutating func record(_ result: Result<WitnessReport, NodeFault>, from index: Int) {
        guard results[index] == nil else { return }
        if case .success(let report) = result, reports.contains(where: { $0.witnessID == report.witnessID }) {
            results[index] = .failure(NodeFault(.unfit, "is another listed host under a second name; list each host once"))
        } else {
            results[index] = result
        }
    }

    /// The primary that a majority of the Sentinels or Cluster nodes reports, or why there is no majority; nil
    /// while that is undecided.
    ///
    /// A failure is returned only after all results are in, so that its message is complete.
    var outcome: Result<PrimaryLocation, NodeFault>? {
        let locations = reports.map(\.location)
        let agreed = locations.first { location in locations.count(where: location.agrees) >= majority }
        if let agreed { return .success(agreed) }
        return results.contains(nil) ? nil : .failure(fault)
    }

    private var fault: NodeFault {
        let details = zip(witnesses, results).compactMap { witness, result -> String? in
            switch result {
            case .success(let report)?: "\(witness.text) names \(report.location.address.text) in epoch \(report.location.epoch)"
            case .failure(let fault)?: "\(witness.text) \(fault.detail)"
            case nil: nil
            }
        }
        let cause =
            reports.count >= majority
            ? "its \(noun) disagree about the primary, as they do briefly during a failover"
            : "only \(reports.count) of its \(witnesses.count) listed \(noun) name one, and \(majority) must agree"
        // Missing permissions keep their kind, because waiting does not cure them.
        let faults = results.compactMap { if case .failure(let fault)? = $0 { fault.kind } else { nil } }
        let kind =
            [.denied, .tls, .unfit].first { kind in faults.count { $0 == kind } > witnesses.count - majority }
            ?? NodeFault.Kind.notConnected
        return NodeFault(kind, "has no known primary: \(cause) (\(details.joined(separator: "; ")))")
    }
}

extension NodeEndpoint.Address {
    /// The address as `host:port`, or the path of a socket, for messages.
    package var text: String {
        switch self {
        case .host(let host, let port): host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        case .unixSocket(let path): NodeFault.safe(path)
        }
    }

    /// Validates a host and a port that a server has reported; nil if they are no TCP address.
    init?(reportedHost host: some StringProtocol, port: some StringProtocol) {
        guard let port = Int(port), let endpoint = try? NodeEndpoint(.host(String(host), port: port)) else { return nil }
        self = endpoint.address
    }
}
