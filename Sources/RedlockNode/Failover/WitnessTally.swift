/// What one witness, a Sentinel or a Cluster node, says about the primary.
package struct WitnessReport: Hashable, Sendable {
    /// The id of the witness itself, so that one that is listed under two names counts once.
    package var witnessID: String
    package var primary: NamedPrimary
    /// Whether the witness has refused the last command of its lookup, which only some situations need.
    package var lacksOptionalRight = false

    package init(witnessID: String, primary: NamedPrimary) {
        self.witnessID = witnessID
        self.primary = primary
    }

    /// Whether the witness is a Cluster node that names itself.
    var isOfPrimary: Bool { primary.id == .clusterNode(witnessID) }
}

/// A listed witness with its report, or with the reason why it gave none.
package struct WitnessAnswer: Sendable {
    package let witness: NodeEndpoint.Address
    package let result: Result<WitnessReport, NodeFault>

    package init(witness: NodeEndpoint.Address, result: Result<WitnessReport, NodeFault>) {
        self.witness = witness
        self.result = result
    }

    package var report: WitnessReport? { try? result.get() }
}

/// Counts which primary each witness reports in one lookup, until a majority of the listed witnesses agrees or no
/// longer can. A pure value.
///
/// Any two majorities share a witness, and a witness never returns to an older epoch. So once a lookup has
/// found a new primary, no later one finds the former (assumption B1, with a delay D of 0).
struct WitnessTally {
    private let failover: NodeEndpoint.Failover
    private let witnesses: [NodeEndpoint.Address]
    private var results: [Result<WitnessReport, NodeFault>?]

    init(of failover: NodeEndpoint.Failover) {
        self.failover = failover
        witnesses = failover.witnesses
        results = Array(repeating: nil, count: witnesses.count)
    }

    private var majority: Int { witnesses.count / 2 + 1 }

    /// The answers so far, in the order of the URL.
    var answers: [WitnessAnswer] {
        zip(witnesses, results).compactMap { witness, result in result.map { WitnessAnswer(witness: witness, result: $0) } }
    }

    /// Whether every witness has answered or failed.
    var isComplete: Bool { !results.contains(nil) }

    /// Records the report of the witness at `index`, or why it gave none. Only its first result counts.
    mutating func record(_ result: Result<WitnessReport, NodeFault>, from index: Int) {
        guard results[index] == nil else { return }
        if case .success(let report) = result, let twin = answers.first(where: { $0.report?.witnessID == report.witnessID }) {
            results[index] = .failure(fault(ofTwinOf: twin.witness))
        } else {
            results[index] = result
        }
    }

    /// The primary that a majority of the witnesses names, or why there is no majority; nil while that is undecided.
    ///
    /// A failure is returned only after all results are in, so that its message is complete.
    var outcome: Result<NamedPrimary, NodeFault>? {
        let answers = answers
        for case let primary? in answers.map(\.report?.primary) {
            let supporters = answers.filter { $0.report?.primary.agrees(with: primary) == true }
            if supporters.count >= majority { return .success(merge(primary, namedBy: supporters)) }
        }
        return isComplete ? .failure(fault) : nil
    }

    /// Collects the addresses under which the witnesses know one primary, in an order that does not depend on the URL's.
    ///
    /// A Cluster node that has moved keeps its old address in its own view, so the others' come first. The address at
    /// which it was asked comes last, because that may be a name for all nodes of the Cluster.
    private func merge(_ primary: NamedPrimary, namedBy supporters: [WitnessAnswer]) -> NamedPrimary {
        let others = supporters.compactMap(\.report).filter { !$0.isOfPrimary }.sorted { $0.witnessID < $1.witnessID }
        var addresses = others.flatMap(\.primary.addresses)
        for answer in supporters {
            if let report = answer.report, report.isOfPrimary { addresses += report.primary.addresses + [answer.witness] }
        }
        if primary.isClusterNode, !addresses.contains(where: witnesses.contains) {
            // The primary may be a witness that has not answered yet, and behind a NAT, that may be its only usable address.
            addresses += zip(witnesses, results).filter { $1 == nil }.map(\.0)
        }
        var merged = NamedPrimary(epoch: primary.epoch, addresses: addresses, id: primary.id)
        // Sentinels that agree on the address may still have the run id from before a restart.
        if !merged.isClusterNode, merged.addresses.count == 1 { merged.id = nil }
        return merged
    }

    // MARK: Messages

    private func fault(ofTwinOf other: NodeEndpoint.Address) -> NodeFault {
        let copy =
            if case .sentinel = failover.discovery {
                "if they are two Sentinels with a copied configuration, stop one, delete its line `sentinel myid`, and start it again"
            } else {
                "if they are two nodes with a copied nodes.conf, reset one with `CLUSTER RESET HARD`, which erases a replica, and add it again"
            }
        return NodeFault(
            .unfit,
            "has the same id as \(other.text), so it counts once: "
                + "if they are one host, list it once, \(SharedSettings.inAllClients); \(copy)")
    }

    private var fault: NodeFault {
        let details = answers.map { answer in
            switch answer.result {
            case .success(let report): "\(answer.witness.text) reports \(report.primary.addresses[0].text) in epoch \(report.primary.epoch)"
            case .failure(let fault): "\(answer.witness.text) \(fault.detail)"
            }
        }
        let reportCount = answers.count { $0.report != nil }
        let cause =
            if reportCount >= majority {
                "its \(failover.witnessNoun) disagree about the primary; if that lasts longer than a failover, correct those that are wrong"
            } else if witnesses.count == 1 {
                "the host in its URL reports none"
            } else {
                "only \(reportCount) of its \(witnesses.count) listed \(failover.witnessNoun) report one, and \(majority) must agree"
            }
        // Missing permissions keep their kind, because waiting does not cure them.
        let faults = results.compactMap { if case .failure(let fault)? = $0 { fault } else { nil } }
        let kind =
            [.denied, .tls, .unfit].first { kind in faults.count { $0.kind == kind } > witnesses.count - majority }
            ?? NodeFault.Kind.notConnected
        let causes = Set(faults.flatMap(\.causes)).union([.noKnownPrimary])
        return NodeFault(kind, "has no known primary: \(cause) (\(details.joined(separator: "; ")))", causes: causes, symptoms: symptoms)
    }

    /// The symptoms of the witnesses that have failed, or else the disagreement of the others.
    private var symptoms: [Symptom] {
        let role = Symptom.Role.witness(noun: failover.witnessNoun, count: witnesses.count)
        let reporting = answers.filter { $0.report != nil }
        guard reporting.count < majority else {
            let disagreement = Symptom("disagrees about the primary", plural: "disagree about the primary")
            return reporting.map { disagreement.about($0.witness.text, as: role) }
        }
        return answers.flatMap { answer -> [Symptom] in
            guard case .failure(let fault) = answer.result else { return [] }
            return fault.about(answer.witness, as: role).symptoms
        }
    }
}

extension RESPValue {
    /// Whether this is the error for a command that the user's ACL does not allow.
    package var isDenial: Bool {
        if case .error(let text) = self { text.hasPrefix("NOPERM") } else { false }
    }
}

extension NodeEndpoint.Failover {
    /// The plural noun for the hosts that the URL lists.
    package var witnessNoun: String {
        if case .cluster = discovery { "Cluster nodes" } else { "Sentinels" }
    }
}
