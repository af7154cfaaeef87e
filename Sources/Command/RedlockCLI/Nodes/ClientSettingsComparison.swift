import RedlockCore
import RedlockNode

/// Compares the `SharedSettings` of connected clients, and finds those that deviate from the majority. Pure.
struct ClientSettingsComparison: Sendable {
    /// A group of clients whose settings deviate from the majority, or from the command's database, in the same way.
    struct Outliers: Encodable, Sendable, Hashable, CustomStringConvertible {
        /// The clients as `name@host`, sorted.
        let clients: [String]
        let differences: [String]
        /// The most serious of the differences.
        let kind: SharedSettings.Difference.Kind

        enum CodingKeys: CodingKey { case clients, differences }

        var description: String { "\(ClientSettingsComparison.abridged(clients)): \(differences.joined(separator: ", "))" }
    }

    /// The number of machines with connected clients.
    let hosts: Int
    private(set) var outliers: [Outliers] = []
    /// The client names that occur with several key prefixes. Such clients do not exclude each other.
    let namesWithSeveralPrefixes: [String]
    /// For each key prefix, identified by its hash, the settings that most of its connected clients use.
    let majority: [String: SharedSettings]
    /// What clients with the command's settings do about the others: a sentence for a refusal, and one for a longer pause.
    let consequences: [String]
    /// The client beside which a new client with the command's settings acquires no locks (C26).
    let conflictingClient: ConnectedClient?
    /// A sentence that names the clients which acquire no locks now; nil if there are none.
    let refusals: String?
    /// The hashes of the node lists that are known to mean the command's own servers.
    private let aliases: Set<String>
    private let inOneCluster: Bool

    /// Groups the clients by key prefix, and finds those whose settings differ from the majority of their group.
    ///
    /// - Parameter answers: the connected clients of each node; nil for a node that has not listed them.
    init(_ answers: [ClientList?], in deployment: Deployment) {
        let own = deployment.sharedSettings
        let lists = answers.map { $0?.clients ?? [] }
        let clients = Set(lists.joined())
        hosts = Set(clients.map(\.host)).count
        inOneCluster = deployment.endpoints.isOneCluster
        aliases = deployment.endpoints.canRecognizeAliases ? Self.nodeLists(onEachOf: lists).union([own.nodes]) : []
        let peers = answers.flatMap { $0?.peers(of: own) ?? [] }.sorted { $0.description < $1.description }
        conflictingClient = peers.first { $0.settings.hasIncompatibleNodeCount(with: own) }
        consequences = Self.consequences(of: peers, conflicting: conflictingClient, for: own)
        let refusing = Set(answers.flatMap { $0?.refusing ?? [] }).sorted()
        let verb = refusing.count == 1 ? "acquires" : "acquire"
        refusals =
            refusing.isEmpty ? nil : "\(Self.abridged(refusing)) \(verb) no locks, because another client has a conflicting list of nodes"
        // Unrelated invocations of this command share a client name, so they may use different prefixes.
        let services = clients.filter { !["redlock-run", "redlock-bench"].contains($0.name) }
        let byName = Dictionary(grouping: services, by: \.name)
        namesWithSeveralPrefixes = byName.filter { Set($0.value.map(\.settings.prefix)).count > 1 }.keys.sorted()

        // The clients of another database must not outvote those whose locks the command sees.
        let elsewhere = clients.filter { $0.settings.prefix == own.prefix && $0.settings.isInOtherDatabase(than: own) }
        let groups = Dictionary(grouping: clients.subtracting(elsewhere).map(\.settings), by: \.prefix)
        majority = groups.compactMapValues(Self.mostCommon)
        let byDifferences = Dictionary(grouping: clients) { client in
            differences(of: client.settings, from: elsewhere.contains(client) ? own : majority[client.settings.prefix] ?? own)
        }
        for (differences, clients) in byDifferences {
            guard let kind = differences.map(\.kind).max() else { continue }
            let names = Set(clients.map(\.description)).sorted()
            outliers.append(Outliers(clients: names, differences: differences.map(\.description), kind: kind))
        }
        outliers.sort { $0.description < $1.description }
    }

    /// How two clients differ, apart from hosts that are known to be aliases.
    func differences(of settings: SharedSettings, from others: SharedSettings) -> [SharedSettings.Difference] {
        let onSameServers = aliases.isSuperset(of: [settings.nodes, others.nodes])
        return settings.differences(from: others, inOneCluster: inOneCluster, onSameServers: onSameServers)
    }

    private static func abridged(_ clients: [String]) -> String {
        clients.prefix(3).joined(separator: ", ") + (clients.count > 3 ? " and \(clients.count - 3) more" : "")
    }

    private static func consequences(of peers: [ConnectedClient], conflicting: ConnectedClient?, for own: SharedSettings) -> [String] {
        var sentences: [String] = []
        if let peer = conflicting {
            let count = peer.settings.nodeCount
            sentences.append(
                "while \(peer) is running with \(count) \(count == 1 ? "node" : "nodes"), a new client with \(own.nodeCount) acquires no "
                    + "locks; correct the nodes or ?voters= of the one that is wrong, \(SharedSettings.inAllClients)")
        }
        let pauses = peers.compactMap { peer in own.pause(lengthenedBy: peer.settings).map { (peer: peer, length: $0) } }
        if own.quarantines, let longest = pauses.max(by: { $0.length < $1.length }) {
            sentences.append(
                "clients that have seen \(longest.peer) keep pauses of about \(longest.length.wholeMilliseconds / 1_000) s, "
                    + "which are longer than those of this command; make maxTTL, driftFactor and failover equal, "
                    + SharedSettings.inAllClients)
        }
        return sentences
    }

    /// The hashes of the node lists whose clients are connected to each of the nodes, and know no further one.
    private static func nodeLists(onEachOf lists: [Set<ConnectedClient>]) -> Set<String> {
        let hashes = lists.map { clients in Set(clients.filter { $0.settings.nodeCount == lists.count }.map(\.settings.nodes)) }
        return hashes.reduce(hashes.first ?? []) { $0.intersection($1) }
    }

    private static func mostCommon(of settings: [SharedSettings]) -> SharedSettings? {
        let groups = Dictionary(grouping: settings, by: \.fingerprint)
        // Ties are broken by the fingerprint, to keep the result deterministic.
        let largest = groups.max { ($0.value.count, $0.key) < ($1.value.count, $1.key) }?.value ?? []
        let keys: SharedSettings.VoterKeys =
            largest.count { $0.voterKeys == .prefixed } > largest.count { $0.voterKeys == .unprefixed } ? .prefixed : .unprefixed
        return largest.first { $0.voterKeys == keys } ?? largest.first
    }
}
