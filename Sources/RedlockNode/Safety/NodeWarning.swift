/// A risk to the locks on a node that still votes. The log, `redlock run`, `status` and `doctor` all show these.
package struct NodeWarning: Hashable, Sendable, CustomStringConvertible {
    /// What the warning is about.
    package enum Topic: Hashable, Sendable {
        case replication, eviction, uptime, persistence, mode, certificate, throwaway, fencing
    }

    package let topic: Topic
    /// The rest of a sentence that begins with the node's name.
    package let risk: String
    /// What to do. If the warning can be accepted, that is named last.
    package let remedy: String
    /// The name under which the node's URL can accept the warning; nil if a setting of the server clears it.
    package let acceptance: AcceptableWarning?

    init(_ topic: Topic, risk: String, remedy: String, acceptance: AcceptableWarning? = nil) {
        self.topic = topic
        self.risk = risk
        self.remedy = remedy + (acceptance.map { "; accept=\($0.rawValue) in its URL ends this warning" } ?? "")
        self.acceptance = acceptance
    }

    /// The warning if the user has weakened the verification of the node's certificate. It needs no connection.
    package init?(aboutCertificateOf node: NodeEndpoint) {
        guard let (risk, remedy) = node.verificationWarning else { return nil }
        self.init(.certificate, risk: risk, remedy: remedy, acceptance: .unverifiedTLS)
    }

    package static let throwaway = NodeWarning(
        .throwaway, risk: "can grant a lock twice if it restarts",
        remedy: "remove throwaway=true in production, \(SharedSettings.inAllClients)")

    /// No setting of the server clears this warning, because a client cannot see whether a restart will bring back every write.
    static let quarantineOff = NodeWarning(
        .persistence, risk: "can grant a lock twice if it restarts, because the quarantine is off",
        remedy: "turn the quarantine on, \(SharedSettings.inAllClients)")

    /// The warning about a user that may not read the fencing floor, whose key is `key`.
    package static func deniedFloor(_ key: String) -> NodeWarning {
        NodeWarning(
            .fencing, risk: "does not let this user read \(key), so fencing tokens can decrease if its clock falls behind",
            remedy: "allow all users of this key prefix to read and write that key")
    }

    package var description: String { "\(risk); \(remedy)" }
}

extension NodeEndpoint {
    /// Whether this node's URL accepts `warning`, so that only `redlock doctor` mentions it.
    package func accepts(_ warning: NodeWarning) -> Bool {
        // No warning suggests `accept=eviction`, because that gives up safety and not only a line in the log.
        (warning.topic == .eviction && acceptsEviction) || warning.acceptance.map(acceptedWarnings.contains) ?? false
    }

    /// Whether the server's votes count although it has evicted keys.
    package var acceptsEviction: Bool { acceptedWarnings.contains(.eviction) }
}
