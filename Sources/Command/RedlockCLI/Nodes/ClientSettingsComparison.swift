import RedlockNode

/// Compares the `SharedSettings` of connected clients, and finds those that deviate from the majority. Pure.
struct ClientSettingsComparison: Sendable {
    /// A group of clients whose settings deviate from the majority in the same way.
    struct Outliers: Encodable, Sendable, Hashable, CustomStringConvertible {
        /// The clients as `name@host`, sorted.
        let clients: [String]
        let differences: [String]
        /// Whether the difference certainly lets two clients hold the same lock. Other host names for the nodes, for
        /// example, may be harmless.
        let isCertain: Bool

        enum CodingKeys: CodingKey { case clients, differences }

        var description: String {
            let named =
                clients.prefix(3).joined(separator: ", ") + (clients.count > 3 ? " and \(clients.count - 3) more" : "")
            return "\(named): \(differences.joined(separator: ", "))"
        }
    }

    /// The number of machines with connected clients.
    let hosts: Int
    let outliers: [Outliers]
    /// The client names that occur with several key prefixes. Such clients do not exclude each other.
    let namesWithSeveralPrefixes: [String]
    /// For each key prefix, identified by its hash, the settings that most of its connected clients use.
    let majority: [String: SharedSettings]

    /// Groups the clients by key prefix, and finds those whose settings differ from the majority of their group.
    ///
    /// - Parameters:
    ///   - clients: the connected clients of all nodes together.
    ///   - inOneCluster: whether the nodes come from a single Cluster URL.
    init(_ clients: Set<ConnectedClient>, inOneCluster: Bool) {
        hosts = Set(clients.map(\.host)).count
        let groups = Dictionary(grouping: clients, by: \.settings.prefix)
        majority = groups.mapValues { group in
            let counts = Dictionary(grouping: group, by: \.settings).mapValues(\.count)
            // Ties are broken by name, to keep the result deterministic.
            let most = counts.max { ($0.value, $0.key.name(behind: "")) < ($1.value, $1.key.name(behind: "")) }
            return most?.key ?? group[0].settings
        }
        let byDifferences = Dictionary(grouping: clients) { [majority] in
            $0.settings.differences(from: majority[$0.settings.prefix] ?? $0.settings, inOneCluster: inOneCluster)
        }
        outliers = byDifferences.filter { !$0.key.isEmpty }.map { differences, clients in
            Outliers(
                clients: clients.map(\.description).sorted(), differences: differences.map(\.description),
                isCertain: differences.contains(where: \.isCertain))
        }.sorted { $0.clients[0] < $1.clients[0] }
        // Unrelated invocations of this command share a client name, so they may use different prefixes.
        let services = clients.filter { !["redlock-run", "redlock-bench"].contains($0.name) }
        let byName = Dictionary(grouping: services, by: \.name)
        namesWithSeveralPrefixes = byName.filter { Set($0.value.map(\.settings.prefix)).count > 1 }.keys.sorted()
    }
}
