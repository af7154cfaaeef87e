import RedlockCore

extension SharedSettings {
    /// One setting in which two clients differ, in words.
    package struct Difference: Hashable, Sendable, CustomStringConvertible {
        /// What is known about a difference, from the least to the most serious.
        package enum Kind: Comparable, Hashable, Sendable {
            /// The clients name other hosts, which may be aliases of the same servers.
            case hosts
            /// The clients have no database in common, which may be meant.
            case database
            /// The clients mean the same locks, and both can hold one.
            case conflict
        }

        package let description: String
        package let kind: Kind

        fileprivate init(_ description: String, _ kind: Kind = .conflict) {
            self.description = description
            self.kind = kind
        }
    }

    /// Whether the two clients have no database in common, and so no locks.
    package func isInOtherDatabase(than others: SharedSettings) -> Bool {
        nodes != others.nodes && databases.isDisjoint(with: others.databases)
    }

    /// Whether two clients of the same locks can have quorums without a common node, whichever nodes they list (C26). Lists that
    /// differ by one node are a step of adding or removing a node.
    package func hasIncompatibleNodeCount(with others: SharedSettings) -> Bool {
        abs(Int128(nodeCount) - Int128(others.nodeCount)) >= 2
    }

    /// How these settings differ from `others`. The prefix is not compared: clients with different prefixes share no
    /// locks.
    ///
    /// - Parameters:
    ///   - inOneCluster: whether the nodes come from a single Cluster URL.
    ///   - onSameServers: whether both clients are known to use the same servers, so that other hosts are only aliases.
    package func differences(from others: SharedSettings, inOneCluster: Bool = false, onSameServers: Bool = false) -> [Difference] {
        if isInOtherDatabase(than: others) { return [Difference(databaseText(against: others), .database)] }
        var found: [Difference] = []
        if maxTTL != others.maxTTL {
            found.append(Difference("maxTTL is \(Nanoseconds.milliseconds(maxTTL)), not \(Nanoseconds.milliseconds(others.maxTTL))"))
        }
        if drift != others.drift {
            found.append(Difference("driftFactor is \(Double(drift) / 1_000_000), not \(Double(others.drift) / 1_000_000)"))
        }
        if nodeCount != others.nodeCount {
            let hint = inOneCluster ? " (compare ?voters= in the URLs)" : ""
            found.append(Difference("it knows \(nodeCount) \(nodeCount == 1 ? "node" : "nodes"), not \(others.nodeCount)\(hint)"))
        } else if nodes != others.nodes {
            found += urlDifferences(from: others, onSameServers: onSameServers)
        }
        if let voterKeys, let otherKeys = others.voterKeys, voterKeys != otherKeys {
            let text = voterKeys == .prefixed ? "it has the keyPrefix {redlock}, not none" : "it has no keyPrefix, not {redlock}"
            found.append(Difference("\(text), and with voters those are different keys"))
        }
        if quarantines != others.quarantines {
            found.append(Difference("it \(quarantines ? "ignores" : "counts") the votes of restarted nodes"))
        }
        return found
    }

    /// Explains why two equally long lists of nodes have different hashes.
    private func urlDifferences(from others: SharedSettings, onSameServers: Bool) -> [Difference] {
        var found: [Difference] = []
        if databases != others.databases { found.append(Difference(databaseText(against: others))) }
        if failovers != others.failovers {
            found.append(Difference("it has \(Self.text(ofFailovers: failovers)), not \(Self.text(ofFailovers: others.failovers))"))
        }
        guard found.isEmpty, !onSameServers else { return found }
        return [Difference("it knows other nodes, or the same ones by other names", .hosts)]
    }

    private func databaseText(against others: SharedSettings) -> String {
        func list(_ databases: Set<Int>) -> String { databases.sorted().map { "/\($0)" }.joined(separator: " and ") }
        return "it uses database \(list(databases)), not \(list(others.databases))"
    }

    private static func text(ofFailovers delays: [Int]) -> String {
        guard !delays.isEmpty else { return "a standalone URL" }
        let kinds = Set(delays).sorted().map { delay -> String in
            let value = delay.isMultiple(of: 1000) ? "\(delay / 1000)s" : "\(delay)ms"
            let kind = delay == 0 ? "a Sentinel or Cluster URL (or ?failover=0s)" : "?failover=\(value)"
            let count = delays.count(where: { $0 == delay })
            return count == 1 ? kind : "\(kind) for \(count) nodes"
        }
        return kinds.joined(separator: " and ")
    }
}

extension [NodeEndpoint] {
    /// Whether a client that is seen on each of these nodes, and announces the same `SharedSettings` but for the hosts, has
    /// equivalent URLs. Its name tells neither which witnesses it asks, nor which node has which database or `failover`.
    package var canRecognizeAliases: Bool {
        allSatisfy { !$0.hasWitnesses } && Set(map(\.database)).count == 1 && Set(map { $0.failover?.delay }).count == 1
    }
}
