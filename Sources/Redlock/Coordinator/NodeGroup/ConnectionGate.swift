import RedlockCore

/// Holds back new attempts until the nodes have had a chance to connect.
///
/// Without the gate, the first `acquire` of a process would find every node down, and so would one that arrives while
/// broken connections are being replaced. The gate opens when every node has connected or failed, shortly after a quorum
/// can vote, or at the connection timeout, whichever comes first.
struct ConnectionGate {
    /// How long the remaining nodes get to connect once a quorum can vote.
    private static let grace = Nanoseconds.milliseconds(50)

    /// Whether attempts may begin.
    private(set) var isOpen = false
    private var isOpenForGood = false
    /// When lock attempts may begin at the latest, even if some nodes are still connecting.
    private(set) var deadline: Instant?
    private var timeout = Nanoseconds.zero
    private var quorum = Quorum(nodes: 1)
    /// The nodes that are connected.
    private(set) var up = NodeSet.empty
    /// The nodes whose next connection has neither been established nor failed yet.
    private var awaited = NodeSet.empty

    mutating func begin(at now: Instant, timeout: Nanoseconds, quorum: Quorum) {
        self.timeout = timeout
        self.quorum = quorum
        awaited = quorum.everyone
        deadline = now + timeout
    }

    /// Records that a node has connected, has failed to connect, or has lost its connection.
    ///
    /// If a lost connection leaves fewer than a quorum able to vote, new lock attempts are held back again for one
    /// attempt to reconnect.
    ///
    /// - Parameters:
    ///   - votingNodes: how many nodes can vote now.
    ///   - isInOutage: whether an outage is known already, so that calls need not wait to find out.
    mutating func node(_ node: NodeID, isUp: Bool, votingNodes: Int, isInOutage: Bool = false, at now: Instant) {
        let lostConnection = !isUp && up.contains(node)
        if isUp { up.insert(node) } else { up.remove(node) }
        guard !isOpenForGood else { return }
        if lostConnection { awaited.insert(node) } else { awaited.remove(node) }
        if lostConnection, isOpen, !isInOutage, votingNodes < quorum.needed {
            isOpen = false
            deadline = now + timeout
        }
        if votingNodes >= quorum.needed, let limit = deadline { deadline = min(limit, now + Self.grace) }
        if awaited.isEmpty { isOpen = true }
    }

    /// Lets lock attempts begin if the time to wait for the nodes' connections is over.
    mutating func check(at now: Instant) {
        if let deadline, now >= deadline { isOpen = true }
    }

    /// Stops holding back lock attempts for the nodes' connections, for good, because the client is shutting down.
    mutating func end() {
        isOpen = true
        isOpenForGood = true
    }
}
