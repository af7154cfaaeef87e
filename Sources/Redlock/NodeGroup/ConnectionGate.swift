import RedlockCore

/// Decides when new attempts may begin: after the nodes had a chance to connect.
///
/// Without it, the first `acquire` of a process would find every node down, and so would one that comes while broken connections are made
/// anew. The wait ends when all nodes have connected or failed, or a short time after a quorum is up. No connection takes longer than its
/// timeout.
struct ConnectionGate {
    private static let grace = Nanoseconds.milliseconds(50)

    private(set) var isOver = false
    private var isOverForGood = false
    /// When the wait ends at the latest.
    private(set) var deadline: Instant?
    private var timeout = Nanoseconds.zero
    private var quorum = Quorum(nodes: 1)
    private(set) var up = NodeSet.empty
    /// The nodes whose next connection has neither been made nor failed yet.
    private var awaited = NodeSet.empty

    mutating func begin(at now: Instant, timeout: Nanoseconds, quorum: Quorum) {
        (self.timeout, self.quorum, awaited) = (timeout, quorum, quorum.everyone)
        deadline = now + timeout
    }

    /// A node has connected, could not be connected to, or has lost its connection. After a loss it gets another chance.
    ///
    /// - Parameters:
    ///   - voters: how many nodes give votes now.
    ///   - isInOutage: whether an outage is known already, so that calls need not wait to find out.
    mutating func node(_ node: NodeID, isUp: Bool, voters: Int, isInOutage: Bool = false, at now: Instant) {
        let isLost = !isUp && up.contains(node)
        if isUp { up.insert(node) } else { up.remove(node) }
        guard !isOverForGood else { return }
        if isLost { awaited.insert(node) } else { awaited.remove(node) }
        if isLost, isOver, !isInOutage, voters < quorum.needed { (isOver, deadline) = (false, now + timeout) }
        if voters >= quorum.needed, let limit = deadline { deadline = min(limit, now + Self.grace) }
        if awaited.isEmpty { isOver = true }
    }

    mutating func check(at now: Instant) {
        if let deadline, now >= deadline { isOver = true }
    }

    /// Nobody waits any more.
    mutating func end() { (isOver, isOverForGood) = (true, true) }
}
