import RedlockCore

/// What one node can do for locks at an instant. A pure value, which `NodeHealth.status(of:at:)` reads from the node.
///
/// Whom a lease asks, whether there is an outage, and what errors, the log and the metrics say all derive from it.
struct NodeStatus: Hashable {
    /// How far the node serves requests. The first case that applies is the node's.
    enum Service {
        /// The node has no connection.
        case down
        /// `Preflight` has refused the server, so it gets no lock requests.
        case unfit
        /// The node has answered nothing for a whole attempt timeout.
        case silent
        /// The server answers, but refuses every write, or denies this user every lock.
        case refusesWrites
        case serving
    }

    var service: Service
    /// When the node's quarantine or pause ends; nil if its votes count.
    var quarantineEnd: Instant?
    /// Whether the node's latest reply to a lock request was an error. That may concern only one lock, as with an ACL.
    var answersWithErrors = false
    /// Whether this client acquires no locks, because another one has a conflicting node list (C26). It may still read.
    var hasConflict = false

    /// Whether the node would vote if it were not quarantined.
    var serves: Bool { service == .serving }

    /// Whether the node counts towards a quorum. Too few such nodes are an outage.
    var canVote: Bool { serves && quarantineEnd == nil && !hasConflict }

    /// Whether the node answers reads, even in a quarantine. A server that refuses writes still has its keys.
    var answers: Bool { service == .serving || service == .refusesWrites }

    /// Whether the node's keys say who holds a lock.
    var isReadable: Bool { answers && quarantineEnd == nil }

    /// Whether a vote from the node would count. A silent or failing node is still asked, because its answer is how it
    /// shows that it is back.
    var isWorthAsking: Bool { service != .down && service != .unfit && quarantineEnd == nil && !hasConflict }

    /// Whether the node is working through lock requests, so that an attempt for which it has room can expect a vote.
    var isAnsweringWithVotes: Bool { isReadable && !answersWithErrors }
}
