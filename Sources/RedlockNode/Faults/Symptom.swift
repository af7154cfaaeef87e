/// What a client has seen of one server, in the few words that an error or a log line has room for.
///
/// A `NodeFault` has a `detail` with every possible cause, for `redlock doctor` and `debugDescription`. Its symptoms have only
/// what is certain. They keep the server apart from the fact, so that a fact about several servers is said once.
package struct Symptom: Hashable, Sendable {
    /// What the server is to the node's URL.
    package enum Role: Hashable, Sendable {
        case node
        /// The server that the witnesses name.
        case primary
        /// One of the `count` listed hosts, which are called `noun`.
        case witness(noun: String, count: Int)
    }

    /// What the reader should do.
    package enum Remedy: Hashable, Sendable {
        /// The evidence does not decide between several remedies.
        case diagnose
        /// The server is paused, which ends by itself.
        case wait
        /// The fact already includes its remedy.
        case included
        case step(String)
    }

    package private(set) var role = Role.node
    /// The server's address or URL; nil until `about(_:as:)` names it.
    package private(set) var server: String?
    /// The rest of a sentence that begins with the server.
    let fact: String
    /// `fact` worded for several servers; nil if several servers rarely have this symptom at once.
    let plural: String?
    package let remedy: Remedy
    /// A guess at a mistake in the configuration. It is dropped for a node that has worked.
    package var setupAdvice: String?
    /// For a pause that starts again whenever its cause recurs, how to prevent that.
    package internal(set) var prevention: String?

    package init(_ fact: String, plural: String? = nil, remedy: Remedy = .diagnose, setupAdvice: String? = nil) {
        self.fact = fact
        self.plural = plural
        self.remedy = remedy
        self.setupAdvice = setupAdvice
    }

    /// Returns a copy that concerns `server`, unless the symptom names one already.
    package func about(_ server: String, as role: Role) -> Symptom {
        guard self.server == nil else { return self }
        var symptom = self
        symptom.server = server
        symptom.role = role
        return symptom
    }

    func suggesting(_ setupAdvice: String?) -> Symptom {
        var symptom = self
        symptom.setupAdvice = setupAdvice
        return symptom
    }

    // MARK: Common symptoms

    package static let silent = Symptom("does not respond", plural: "do not respond")
    package static let refusesConnections = Symptom("refuses connections", plural: "refuse connections")
    static let hangsUp = Symptom("has closed the connection", plural: "have closed their connections")
    static let replica = Symptom("is a replica, as during a failover", plural: "are replicas, as during a failover")
    static let loading = Symptom("is loading its data", plural: "are loading their data", remedy: .step("wait"))
    static let clusterDown = Symptom("reports that the Cluster is down", plural: "report that the Cluster is down")
    static let outOfMemory = Symptom("is out of memory", plural: "are out of memory", remedy: .step("raise maxmemory"))
}

extension [Symptom] {
    /// One sentence that says each fact once, with all servers that it concerns.
    package var sentence: String {
        var groups: [(symptom: Symptom, servers: [String])] = []
        for symptom in self {
            let server = symptom.server ?? "a node"
            if let index = groups.firstIndex(where: { $0.symptom.role == symptom.role && $0.symptom.fact == symptom.fact }) {
                if !groups[index].servers.contains(server) { groups[index].servers.append(server) }
            } else {
                groups.append((symptom, [server]))
            }
        }
        return groups.map { $0.symptom.clause(about: $0.servers) }.joined(separator: ", and ")
    }
}

extension Symptom {
    fileprivate func clause(about servers: [String]) -> String {
        let isOne = servers.count == 1
        let list = isOne ? servers[0] : servers.dropLast().joined(separator: ", ") + " and " + servers[servers.count - 1]
        let subject =
            switch role {
            case .node, .witness(_, count: 1): list
            case .primary: "the \(isOne ? "primary" : "primaries") \(list)"
            case .witness(let noun, servers.count): "the \(noun) \(list)"
            case .witness(let noun, let count): "\(servers.count) of the \(count) \(noun) in the URL (\(list))"
            }
        if isOne { return "\(subject) \(fact)" }
        return plural.map { "\(subject) \($0)" } ?? "each of \(subject) \(fact)"
    }
}
