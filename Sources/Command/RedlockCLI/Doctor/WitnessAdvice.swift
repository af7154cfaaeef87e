import RedlockCore
import RedlockNode

/// The doctor's remedies for the witnesses of one node, and for the address that they name.
struct WitnessAdvice {
    let survey: WitnessSurvey
    /// The name under which Sentinels monitor the primary, quoted for redis-cli. Nil for a Cluster.
    private let sentinelName: String?

    init(for failover: NodeFacts.Failover) {
        survey = failover.witnesses
        sentinelName = if case .sentinel(_, let name, _) = failover.settings.discovery { Quoting.redisWord(name.utf8) } else { nil }
    }

    /// How to list hosts that each lead to one witness.
    var separateNames: String {
        let witness = sentinelName == nil ? "Cluster node" : "Sentinel"
        return "list three or more hosts, with a name or address for each \(witness), \(SharedSettings.inAllClients); "
            + "in Kubernetes, each pod of a StatefulSet has the name POD.SERVICE under its headless Service"
    }

    /// How to make the primary that a majority names reachable.
    func reaching(_ primary: NamedPrimary) -> String {
        let announcement =
            sentinelName == nil
            ? "let each server announce an address that clients can reach (cluster-announce-ip, cluster-announce-port)"
            : "let the Sentinels monitor an address that clients can reach, and the replicas announce one (replica-announce-ip, "
                + "replica-announce-port)"
        return "if the server at \(primary.addresses[0].text) is down, start it or wait for the failover; if only its own network "
            + "reaches that address, as in Compose or Kubernetes, run the clients there, or \(announcement)"
    }

    /// How to make every listed host agree. Hosts that need the same remedy share one sentence.
    var agreement: String {
        var groups: [(remedy: String, hosts: [String])] = []
        for answer in survey.dissent {
            guard let remedy = remedy(for: answer) else { continue }
            if let index = groups.firstIndex(where: { $0.remedy == remedy }) {
                groups[index].hosts.append(answer.witness.text)
            } else {
                groups.append((remedy, [answer.witness.text]))
            }
        }
        return groups.map { "for \($0.hosts.joined(separator: " and ")): \($0.remedy)" }.joined(separator: "; ")
    }

    private func remedy(for answer: WitnessAnswer) -> String? {
        switch answer.result {
        case .success(let report): remedy(forNaming: report.primary)
        case .failure(let fault): remedy(for: fault, of: answer.witness)
        }
    }

    private func remedy(for fault: NodeFault, of witness: NodeEndpoint.Address) -> String {
        if fault.kind == .notServing, sentinelName == nil, let primary = survey.primary {
            return "if it came back empty, let it join again with `redis-cli --cluster add-node \(Self.argument(witness)) "
                + "\(Self.argument(primary.addresses[0])) --cluster-slave`, and keep its nodes.conf on a persistent disk"
        }
        guard !fault.isRefusal, fault.kind != .tls else { return "fix the error shown above, then run doctor again" }
        let file = sentinelName == nil ? "nodes.conf" : "sentinel.conf"
        return "start it at this address with its \(file), or correct the host in the URL, \(SharedSettings.inAllClients)"
    }

    /// The address as an argument of `redis-cli --cluster`, which would take the brackets of IPv6 for a part of the host.
    static func argument(_ address: NodeEndpoint.Address) -> String {
        guard case .host(let host, let port) = address else { return Quoting.shellWord(address.text) }
        return Quoting.shellWord("\(host):\(port)")
    }

    /// The remedy for a witness that names a primary without belonging to a majority. Nil if only the silence of the
    /// others is to blame.
    private func remedy(forNaming named: NamedPrimary) -> String? {
        let others = survey.answers.compactMap(\.report?.primary)
        guard !others.allSatisfy(named.agrees) else { return nil }
        // A witness with a higher epoch may be right, and must not be made to forget a failover.
        guard let sentinelName, let primary = survey.primary, named.epoch <= primary.epoch,
            case .host(let host, let port) = primary.addresses[0]
        else {
            return "wait for a failover to end; if the disagreement stays, check that the listed hosts reach each other, and "
                + "belong to the same \(sentinelName == nil ? "Cluster" : "group")"
        }
        if named.addresses == primary.addresses {
            return "wait a few seconds, until it has learned the others' epoch; if it does not, check that the Sentinels reach each other"
        }
        return "unless a failover has just happened, send it `SENTINEL REMOVE \(sentinelName)` and `SENTINEL MONITOR \(sentinelName) "
            + "\(Quoting.redisWord(host.utf8)) \(port) \(survey.majority)`, and give it the others' quorum, auth-pass and timeouts with SENTINEL SET"
    }
}
