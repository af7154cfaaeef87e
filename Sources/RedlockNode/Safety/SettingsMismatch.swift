/// Connected clients that have this one's key prefix, but other `SharedSettings`. A pure value.
package struct SettingsMismatch: Sendable, CustomStringConvertible {
    /// Names one of the clients with its differences, and counts the rest.
    package let reason: String
    /// The most serious difference of that client.
    package let kind: SharedSettings.Difference.Kind

    /// Compares the `clients` of one node with a client of these settings and nodes; nil if all agree.
    package init?(among clients: Set<ConnectedClient>, from own: SharedSettings, nodes: [NodeEndpoint]) {
        let onSameServers = nodes.count == 1 && nodes.canRecognizeAliases
        // Clients with another prefix use other locks.
        let peers = clients.filter { $0.settings.prefix == own.prefix }.sorted { $0.description < $1.description }
        let compared = peers.map {
            (client: $0, differences: $0.settings.differences(from: own, inOneCluster: nodes.isOneCluster, onSameServers: onSameServers))
        }
        guard let kind = compared.flatMap({ $0.differences }).map(\.kind).max() else { return nil }
        let differing = compared.filter { $0.differences.contains { $0.kind == kind } }
        // Another number of nodes is the worst conflict: it needs no failure to cause a second holder.
        let named = differing.first { $0.client.settings.nodeCount != own.nodeCount } ?? differing[0]
        let others = differing.count == 1 ? "" : "; \(differing.count - 1) more clients differ, too"
        reason = "\(named.client): \(named.differences.map(\.description).joined(separator: ", "))\(others)"
        self.kind = kind
    }

    /// What the mismatch means, and its remedy.
    package var summary: String {
        switch kind {
        case .conflict: "another client has other settings, so both can hold the same lock; make them equal, \(SharedSettings.inAllClients)"
        case .database:
            "another client uses another database, so the two do not exclude each other; "
                + "if they should, correct the URL, \(SharedSettings.inAllClients)"
        case .hosts: "another client lists other hosts, which is safe if they are the same servers; run `redlock doctor`"
        }
    }

    package var description: String { "\(summary). \(reason)" }
}
