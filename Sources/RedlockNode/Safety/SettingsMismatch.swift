/// Connected clients that mean the same locks as this one, but have other `SharedSettings`. A pure value.
package struct SettingsMismatch: Sendable, CustomStringConvertible {
    /// What any mismatch means, and its remedy.
    package static let summary = "another client has other settings, so both can hold the same lock; use the same settings in all clients"

    /// Names one of the clients with its differences, and counts the rest.
    package let reason: String
    /// See `SharedSettings.Difference.isCertain`.
    package let isCertain: Bool

    /// Compares `clients` with a client of these settings and nodes; nil if all agree.
    package init?(among clients: Set<ConnectedClient>, from own: SharedSettings, nodes: [NodeEndpoint]) {
        // Clients with another prefix use other locks.
        let differing = clients.filter { $0.settings.prefix == own.prefix && $0.settings != own }
            .sorted { $0.description < $1.description }
            .map { (client: $0, differences: $0.settings.differences(from: own, inOneCluster: nodes.isOneCluster)) }
        // Another number of nodes is the worst difference: it needs no failure to cause a second holder.
        let worst = differing.first { $0.client.settings.nodeCount != own.nodeCount }
        let certain = worst ?? differing.first { $0.differences.contains(where: \.isCertain) }
        guard let named = certain ?? differing.first else { return nil }
        let others = differing.count == 1 ? "" : "; \(differing.count - 1) more clients differ, too"
        reason = "\(named.client): \(named.differences.map(\.description).joined(separator: ", "))\(others)"
        isCertain = certain != nil
    }

    package var description: String { "\(Self.summary). \(reason)" }
}
