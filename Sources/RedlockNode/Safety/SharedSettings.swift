package import RedlockCore

/// The settings that all clients of the same locks must share, short enough to stand behind a client's name in CLIENT LIST:
/// `billing;ttl60000;drift10000;nodes5-9f31c2;prefix0b1c2d;quarantine1`.
package struct SharedSettings: Hashable, Sendable {
    /// In milliseconds.
    package let maxTTL: Int64
    /// In parts per million.
    package let drift: Int64
    package let nodeCount: Int
    /// Six hexadecimal digits of a hash. Nodes count as the same if they have the same names, in any order.
    package let nodes: String
    /// Six hexadecimal digits of a hash.
    package let prefix: String
    /// Whether the client ignores the votes of restarted nodes.
    package let quarantines: Bool

    package init(maxTTL: Nanoseconds, drift: DriftBound, nodes: [NodeEndpoint], prefix: String, quarantines: Bool) {
        self.maxTTL = maxTTL.wholeMilliseconds
        self.drift = drift.partsPerMillion
        nodeCount = nodes.count
        let names = nodes.map { "\(String(decoding: $0.identity, as: UTF8.self))/\($0.database)" }
        self.nodes = Self.digest(names.sorted().joined(separator: ","))
        self.prefix = Self.digest(prefix)
        self.quarantines = quarantines
    }

    /// The name of a connection: the client's own, and its settings.
    package func name(behind own: String) -> String {
        "\(own);ttl\(maxTTL);drift\(drift);nodes\(nodeCount)-\(nodes);prefix\(prefix);quarantine\(quarantines ? 1 : 0)"
    }

    /// Reads the name of a connection.
    static func parse(_ name: Substring) -> (own: String, terms: SharedSettings)? {
        let parts = name.split(separator: ";", omittingEmptySubsequences: false)
        guard parts.count > 5 else { return nil }
        let fields = Array(parts.suffix(5))
        func field(_ index: Int, _ key: String) -> Substring { fields[index].hasPrefix(key) ? fields[index].dropFirst(key.count) : "" }
        let nodes = field(2, "nodes").split(separator: "-")
        guard let maxTTL = Int64(field(0, "ttl")), let drift = Int64(field(1, "drift")), nodes.count == 2, let nodeCount = Int(nodes[0]),
            let quarantines = ["0": false, "1": true][field(4, "quarantine")]
        else { return nil }
        let terms = SharedSettings(
            maxTTL: maxTTL, drift: drift, nodeCount: nodeCount, nodes: String(nodes[1]), prefix: String(field(3, "prefix")),
            quarantines: quarantines)
        return (parts.dropLast(5).joined(separator: ";"), terms)
    }

    private init(maxTTL: Int64, drift: Int64, nodeCount: Int, nodes: String, prefix: String, quarantines: Bool) {
        (self.maxTTL, self.drift, self.nodeCount) = (maxTTL, drift, nodeCount)
        (self.nodes, self.prefix, self.quarantines) = (nodes, prefix, quarantines)
    }

    private static func digest(_ text: String) -> String {
        let digits = String(LockKey(text).hash & 0xFF_FFFF, radix: 16)
        return String(repeating: "0", count: 6 - digits.count) + digits
    }

    /// One setting that differs.
    package struct Difference: Hashable, Sendable, CustomStringConvertible {
        package let description: String
        /// False if the two may mean the same.
        package let isCertain: Bool

        fileprivate init(_ description: String, isCertain: Bool = true) { (self.description, self.isCertain) = (description, isCertain) }
    }

    /// How these settings differ from others. The prefix does not count, because clients with another one use other locks.
    package func differences(from others: SharedSettings) -> [Difference] {
        var found: [Difference] = []
        if maxTTL != others.maxTTL {
            found.append(Difference("maxTTL is \(Nanoseconds.milliseconds(maxTTL)), not \(Nanoseconds.milliseconds(others.maxTTL))"))
        }
        if drift != others.drift {
            found.append(Difference("driftFactor is \(Double(drift) / 1_000_000), not \(Double(others.drift) / 1_000_000)"))
        }
        if nodeCount != others.nodeCount {
            found.append(Difference("it knows \(nodeCount) nodes, not \(others.nodeCount)"))
        } else if nodes != others.nodes {
            found.append(Difference("it knows other nodes, or the same ones by other names", isCertain: false))
        }
        if quarantines != others.quarantines {
            found.append(Difference("it \(quarantines ? "ignores" : "counts") the votes of restarted nodes"))
        }
        return found
    }
}
