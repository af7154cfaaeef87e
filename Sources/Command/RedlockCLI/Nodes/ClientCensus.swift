import RedlockNode

/// The clients that are connected to the nodes, and those whose settings differ from the others'. Pure.
struct ClientCensus: Sendable {
    /// Clients that differ in the same way, in JSON and in a sentence.
    struct Odd: Encodable, Sendable, Hashable, CustomStringConvertible {
        /// As `name@host`, sorted.
        let clients: [String]
        let differences: [String]
        /// Whether two of them can certainly hold the same lock.
        let isCertain: Bool

        enum CodingKeys: CodingKey { case clients, differences }

        var description: String {
            let named = clients.prefix(3).joined(separator: ", ") + (clients.count > 3 ? " and \(clients.count - 3) more" : "")
            return "\(named): \(differences.joined(separator: ", "))"
        }
    }

    let hosts: Int
    let odd: [Odd]
    /// Clients of one name that use several prefixes, and so do not exclude each other.
    let split: [String]
    /// The settings of most clients, by prefix.
    let usual: [String: SharedSettings]

    /// - Parameter clients: from all nodes together.
    init(_ clients: Set<ConnectedClient>) {
        hosts = Set(clients.map(\.host)).count
        let groups = Dictionary(grouping: clients, by: \.terms.prefix)
        usual = groups.mapValues { group in
            let terms = Dictionary(grouping: group, by: \.terms).mapValues(\.count)
            // Of two that are as frequent always the same one.
            let most = terms.max { ($0.value, $0.key.name(behind: "")) < ($1.value, $1.key.name(behind: "")) }
            return most?.key ?? group[0].terms
        }
        let alike = Dictionary(grouping: clients) { [usual] in $0.terms.differences(from: usual[$0.terms.prefix] ?? $0.terms) }
        odd = alike.filter { !$0.key.isEmpty }.map { differences, clients in
            Odd(
                clients: clients.map(\.description).sorted(), differences: differences.map(\.description),
                isCertain: differences.contains(where: \.isCertain))
        }.sorted { $0.clients[0] < $1.clients[0] }
        // Those of this command have one name, whatever they do.
        let services = clients.filter { !["redlock-run", "redlock-bench"].contains($0.name) }
        split = Dictionary(grouping: services, by: \.name).filter { Set($0.value.map(\.terms.prefix)).count > 1 }.keys.sorted()
    }
}
