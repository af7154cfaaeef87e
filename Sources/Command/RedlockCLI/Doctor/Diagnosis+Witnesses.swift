import CommandOutput
import RedlockNode

/// The doctor's checks of the Sentinels or Cluster nodes that a URL lists.
extension Diagnosis {
    /// Warns of witnesses that are silent or name another primary, while the others still are a majority.
    func dissentFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        let noun = failover.settings.witnessNoun
        // Without a majority, the check of reachability has the remedies.
        guard let shortage = failover.witnesses.shortage(of: noun) else { return nil }
        return Finding(
            .failover, .warning, shortage, WitnessAdvice(for: failover).agreement,
            why: "The node votes only while a majority of the listed \(noun) reports its primary.")
    }

    /// Reports hosts that lead to several witnesses. A short list of Sentinels gets a reminder even if none was seen,
    /// because a load balancer may send one client to the same Sentinel each time.
    func sharedHostFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        let survey = failover.witnesses
        let noun = failover.settings.witnessNoun
        let why = "Risk: two clients can hold the same lock, because each may reach \(noun) that report another primary."
        if !survey.sharedHosts.isEmpty {
            let hosts = survey.sharedHosts.map { "\($0.witnesses) different \(noun) responded at \($0.host.text)" }
            return Finding(
                .failover, .error, "\(hosts.joined(separator: ", and ")), as behind a load balancer or a Kubernetes Service",
                WitnessAdvice(for: failover).separateNames, why: why)
        }
        guard case .sentinel = failover.settings.discovery, failover.settings.witnesses.count < NodeEndpoint.Failover.fewestWitnesses
        else { return nil }
        return Finding(
            .failover, .ok,
            "a listed host must always route to the same Sentinel, and must not be a load-balanced name or a Kubernetes Service for "
                + "several; doctor cannot rule that out",
            why: why)
    }

    /// Warns of Sentinels that refuse the one command that a lookup can do without.
    func sentinelRightsFinding(_ node: NodeFacts, _ failover: NodeFacts.Failover) -> Finding? {
        guard case .sentinel = failover.settings.discovery else { return nil }
        let hosts = failover.witnesses.answers.filter { $0.report?.lacksOptionalRight == true }.map(\.witness.text)
        guard !hosts.isEmpty else { return nil }
        let grant = "+sentinel|get-master-addr-by-name"
        return Finding(
            .rights, .warning, "the Sentinels' user lacks \(grant) on \(hosts.joined(separator: ", "))",
            "add `\(grant)` to that user on each of these Sentinels, in its sentinel.conf or ACL file",
            why: "The node still votes. After a failover, locks may not resume until all replicas have synchronized.")
    }

    /// The remedy for a node that clients cannot use. If its URL lists witnesses, their answers show whether they or the
    /// primary are at fault.
    static func remedy(of fault: NodeFault, on node: NodeFacts) -> String {
        guard let failover = node.failover, !failover.witnesses.answers.isEmpty, fault.kind != .tooBusy else {
            return serverRemedy(of: fault, on: node)
        }
        let advice = WitnessAdvice(for: failover)
        guard let primary = failover.witnesses.primary else { return advice.agreement }
        switch fault.kind {
        case .notConnected where node.server == nil, .protocolViolation: return advice.reaching(primary)
        // The fault's own advice knows the URL's scheme.
        case .notConnected, .tls: return "fix the error shown above, then run doctor again"
        default: return serverRemedy(of: fault, on: node)
        }
    }
}
