package import RedlockCore

/// The settings on which all clients of the same locks must agree.
///
/// Each client appends them to its name in `CLIENT LIST`, where other clients and the command can compare them:
/// `billing;ttl60000;drift10000;nodes5-9f31c2;prefix0b1c2d;quarantine1`.
package struct SharedSettings: Hashable, Sendable {
    /// How many fields a client appends to its name.
    private static let fieldCount = 5
    /// How many hexadecimal digits the short hashes of the node list and of the key prefix have.
    private static let digestDigits = 6

    /// The longest ttl that the client uses, in milliseconds.
    package let maxTTL: Int64
    /// The client's drift allowance, in parts per million.
    package let drift: Int64
    package let nodeCount: Int
    /// A short hash of the nodes' addresses and databases. Their order does not matter, but their spelling does.
    package let nodes: String
    /// A short hash of the key prefix.
    package let prefix: String
    /// Whether the client ignores the votes of restarted nodes.
    package let quarantines: Bool

    package init(maxTTL: Nanoseconds, drift: DriftBound, nodes: [NodeEndpoint], prefix: String, quarantines: Bool) {
        self.maxTTL = maxTTL.wholeMilliseconds
        self.drift = drift.partsPerMillion
        nodeCount = nodes.count
        let names = nodes.map { node in
            // Clients that disagree about a node's failover are as unsafe as clients with different nodes (B3).
            let failover = node.failover.map { "?failover=\(($0.delay ?? .zero).wholeMilliseconds)" } ?? ""
            return "\(String(decoding: node.identity, as: UTF8.self))/\(node.database)\(failover)"
        }
        self.nodes = Self.digest(names.sorted().joined(separator: ","))
        self.prefix = Self.digest(prefix)
        self.quarantines = quarantines
    }

    /// The name for `CLIENT SETNAME`: the client's own name, followed by these settings.
    package func name(behind own: String) -> String {
        "\(own);ttl\(maxTTL);drift\(drift);nodes\(nodeCount)-\(nodes);prefix\(prefix);quarantine\(quarantines ? 1 : 0)"
    }

    /// Splits a connection's name into the client's own name and its settings; nil if the name has no settings.
    static func parse(_ name: Substring) -> (own: String, settings: SharedSettings)? {
        let parts = name.split(separator: ";", omittingEmptySubsequences: false)
        guard parts.count > fieldCount else { return nil }
        let fields = Array(parts.suffix(fieldCount))
        func field(_ index: Int, _ key: String) -> Substring {
            fields[index].hasPrefix(key) ? fields[index].dropFirst(key.count) : ""
        }
        let nodes = field(2, "nodes").split(separator: "-")
        guard let maxTTL = Int64(field(0, "ttl")),
            let drift = Int64(field(1, "drift")),
            nodes.count == 2,
            let nodeCount = Int(nodes[0]),
            let quarantines = ["0": false, "1": true][field(4, "quarantine")]
        else { return nil }
        let settings = SharedSettings(
            maxTTL: maxTTL, drift: drift, nodeCount: nodeCount, nodes: String(nodes[1]), prefix: String(field(3, "prefix")),
            quarantines: quarantines)
        return (own: parts.dropLast(fieldCount).joined(separator: ";"), settings: settings)
    }

    private init(maxTTL: Int64, drift: Int64, nodeCount: Int, nodes: String, prefix: String, quarantines: Bool) {
        self.maxTTL = maxTTL
        self.drift = drift
        self.nodeCount = nodeCount
        self.nodes = nodes
        self.prefix = prefix
        self.quarantines = quarantines
    }

    /// The last `digestDigits` hexadecimal digits of the hash of `text`.
    private static func digest(_ text: String) -> String {
        let digits = String(LockKey(text).hash & 0xFF_FFFF, radix: 16)
        return String(repeating: "0", count: digestDigits - digits.count) + digits
    }

    /// One setting in which two clients differ, in words.
    package struct Difference: Hashable, Sendable, CustomStringConvertible {
        package let description: String
        /// Whether the two clients' settings certainly differ. False if they may agree after all, as when the clients
        /// reach the same nodes by different names.
        package let isCertain: Bool

        fileprivate init(_ description: String, isCertain: Bool = true) {
            self.description = description
            self.isCertain = isCertain
        }
    }

    /// How these settings differ from `others`. The prefix is not compared: clients with different prefixes share no
    /// locks.
    ///
    /// - Parameter inOneCluster: whether the nodes come from a single Cluster URL.
    package func differences(from others: SharedSettings, inOneCluster: Bool = false) -> [Difference] {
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
            found.append(Difference("it knows other nodes, or the same ones by other names", isCertain: false))
        }
        if quarantines != others.quarantines {
            found.append(Difference("it \(quarantines ? "ignores" : "counts") the votes of restarted nodes"))
        }
        return found
    }
}
