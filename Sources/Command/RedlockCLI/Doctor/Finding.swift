/// One result of a check of `redlock doctor`, worded for an operator. The property names are JSON keys.
struct Finding: Encodable, Sendable, Hashable {
    let check: Check
    let level: Level
    /// The affected nodes. Empty if the finding concerns the deployment as a whole.
    var nodes: [String] = []
    let detail: String
    let why: String
    /// How to fix the problem, with commands and configuration lines in backticks. Nil if nothing is wrong.
    var remedy: String?
    /// What the text output says if the check could not be made. That is no level, because programs that read the JSON expect only three.
    private(set) var doubt: String?

    enum CodingKeys: CodingKey { case check, level, nodes, detail, why, remedy }

    init(_ check: Check, _ level: Level, _ detail: String, _ remedy: String? = nil, why: String? = nil) {
        self.check = check
        self.level = level
        self.detail = detail
        self.remedy = remedy
        self.why = why ?? check.why
    }

    /// The finding of a check that could not be made. Its detail must say "not known", which is the only sign in JSON.
    static func unknown(_ check: Check, _ detail: String, why: String? = nil) -> Finding {
        var finding = Finding(check, .ok, detail, why: why)
        finding.doubt = detail
        return finding
    }

    /// The finding of a check that could not be made, from a `doubt` that need not say "not known" itself.
    static func unknown(_ check: Check, doubt: String, why: String? = nil) -> Finding {
        var finding = unknown(check, "not known: \(doubt)", why: why)
        finding.doubt = doubt
        return finding
    }

    /// Advice that changes no exit status, such as that about jobs or speed.
    static func note(_ check: Check, _ detail: String, _ remedy: String, why: String) -> Finding {
        Finding(check, .ok, detail, remedy, why: why)
    }

    var isUnknown: Bool { doubt != nil }
    var isNote: Bool { level == .ok && remedy != nil }

    var title: String { check.rawValue.replacing("_", with: " ") }

    enum Level: String, Encodable, Sendable, Comparable, CaseIterable {
        /// The check passed, or its result is not known.
        case ok
        /// Locking works now, but an outage or an unsafe lock may follow later.
        case warning
        /// Locks cannot be taken, or are not safe.
        case error

        static func < (a: Level, b: Level) -> Bool { allCases.firstIndex(of: a) ?? 0 < allCases.firstIndex(of: b) ?? 0 }
    }

    /// The checks, in the order in which they are shown. The raw value is the name in JSON.
    enum Check: String, Encodable, Sendable, CaseIterable {
        case nodes, reachable, quorum, distinct, role, mode, failover, version, roundTrip = "round_trip", budget
        case memory, persistence, uptime
        case clock, clients, rights, writes, tls, leftovers, jobs

        /// Why the check matters, as the doctor explains it.
        var why: String {
            switch self {
            case .nodes:
                "Locking survives the loss of a node only with three or more. An even number adds cost but no safety."
            case .reachable: "A node that cannot be reached cannot vote, but still counts in the number of nodes."
            case .quorum: "A lock needs the votes of more than half of all nodes."
            case .distinct:
                "Each URL must reach a server of its own, and always the same one. Otherwise, the votes mean nothing."
            case .role: "A replica that is promoted has forgotten the newest locks, and grants them again."
            case .mode: "Cluster and Sentinel move keys and primaries between servers, so the URL must name them."
            case .failover: "Locks survive a failover only if clients leave the old primary in a known time."
            case .version:
                "Locks are tested with Redis 6.2 and later, and with Valkey. Older servers may reject their scripts."
            case .roundTrip: "Each lock needs one round trip to more than half of the nodes."
            case .budget:
                "The time spent acquiring a lock is subtracted from its ttl, and a round that takes too long fails."
            case .memory: "A server that evicts keys loses locks, and a full server cannot grant any."
            case .persistence: "Risk: two clients can hold the same lock after a node restarts."
            case .uptime:
                "A restarted node may have forgotten locks, so its votes are ignored until all of them have expired."
            case .clock: "Keys expire by the server's clock, so setting it forward ends locks early."
            case .clients: "Two clients with different settings can hold the same lock."
            case .rights: ACLPermission.Purpose.locks.rawValue
            case .writes: "Acquiring a lock is a write, so a server that rejects writes cannot vote."
            case .tls: "When the certificate expires, no client can connect to the node any more."
            case .leftovers: "A key without a ttl blocks the lock of that name forever."
            case .jobs: "A job that does not run as planned is easy to miss, because nothing else fails."
            }
        }
    }
}
