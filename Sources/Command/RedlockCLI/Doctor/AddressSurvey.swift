import RedlockNode

/// Which server answers at each address of a plain node's host name.
///
/// Connections that open together share one DNS answer, and so reach the same server. A client in another process may get the
/// addresses in another order.
struct AddressSurvey: Sendable {
    static let limit = NodeEndpoint.mostAddressesAsked

    /// The run id at each address that has answered. Empty if the name has only one address.
    var runIDs: [String: String] = [:]
    /// False if the DNS did not answer in time, the name has more addresses than `limit`, none has answered, or one has refused
    /// the question. An address that is down or silent is usual, as that of IPv6 on many machines.
    var isComplete = true

    var hasSeveralServers: Bool { Set(runIDs.values).count > 1 }

    /// The surveys of all nodes, which are made concurrently, in node order.
    static func all(in deployment: Deployment) async -> [AddressSurvey] {
        let surveys = await Connections(inspecting: deployment).queryUnchecked(connecting: false) { node, _ in
            await survey(of: node, in: deployment)
        }
        return surveys.map { (try? $0.get()) ?? AddressSurvey(isComplete: false) }
    }

    private static func survey(of node: ConnectedNode, in deployment: Deployment) async -> AddressSurvey {
        // The name of a node that fails over may also lead to replicas, or to a former primary.
        guard node.link.endpoint.failover == nil else { return AddressSurvey() }
        guard let endpoints = await node.link.endpoint.atEachAddress(within: deployment.dnsTimeout, on: node.link.eventLoop) else {
            return AddressSurvey(isComplete: false)
        }
        guard endpoints.count > 1 else { return AddressSurvey() }
        var addresses = deployment
        addresses.endpoints = Array(endpoints.prefix(limit))
        let answers = await Connections(inspecting: addresses).queryUnchecked { server, _ throws(NodeFault) in
            ServerInfo(try await server.send(["INFO", "server"]).text ?? "")["run_id"]
        }
        var survey = AddressSurvey(isComplete: endpoints.count <= limit)
        for (endpoint, answer) in zip(endpoints, answers) {
            switch answer {
            case .success(let runID): survey.runIDs[endpoint.address.text] = runID
            case .failure(let fault) where [.denied, .tls, .notServing].contains(fault.kind): survey.isComplete = false
            case .failure: break
            }
        }
        if survey.runIDs.isEmpty { survey.isComplete = false }
        return survey
    }
}
