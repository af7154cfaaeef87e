import DequeModule
import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// One poll of a `NodePoll`, from when its task submits it until the coordinator has written it.
final class PendingPoll: Sendable {
    typealias Request = (node: NodeClient, commands: [[[UInt8]]])
    typealias Arrival = (node: NodeClient, replies: [RESPValue])

    let poll: NodePoll
    let submittedAt: Instant
    /// Chooses the nodes and their commands when the poll's turn has come.
    let requests: @Sendable (NodeHealth, Instant) -> [Request]
    /// Gets each node's replies, and finishes when no more can come.
    let arrivals: AsyncStream<Arrival>.Continuation
    /// Whether the task has stopped waiting, so that the poll need not wait for room either.
    let isAbandoned = Atomic(false)

    init(
        of poll: NodePoll, at now: Instant, to arrivals: AsyncStream<Arrival>.Continuation,
        _ requests: @escaping @Sendable (NodeHealth, Instant) -> [Request]
    ) {
        self.poll = poll
        submittedAt = now
        self.arrivals = arrivals
        self.requests = requests
    }
}

/// Flow control for polls. Like attempts, they wait in the client until a quorum would answer them promptly. Written all at
/// once, they would time out behind each other, and leave no room for the extensions of leases.
extension NodeGroup {
    mutating func enqueue(_ pending: PendingPoll, at now: Instant) {
        if pending.poll.isUrgent, !polls.isEmpty || !hasRoomForPoll(at: now) {
            coordinator.eventLoop.scheduleTask(in: .nanoseconds(pending.poll.timeout.count)) { pending.arrivals.finish() }
        }
        polls.append(pending)
    }

    /// Writes the waiting polls, oldest first, for as long as the nodes have room, or for one slice of time.
    ///
    /// A poll that finds no room within the client's `waiting` ends without answers.
    mutating func writePolls(slicer: inout TimeSlicer) {
        guard !polls.isEmpty else { return }
        let start = coordinator.environment.now()
        var now = start
        while let next = polls.first, slicer.allowsWork(since: start, at: now) {
            let isWanted = !next.isAbandoned.load(ordering: .relaxed)
            if hasRoomForPoll(at: now) {
                write(next, at: now)
            } else if isWanted, now - next.submittedAt < max(configuration.waiting, next.poll.timeout) {
                return
            } else {
                next.arrivals.finish()
            }
            polls.removeFirst()
            now = coordinator.environment.now()
        }
    }

    /// Whether the next poll should be written. Silent nodes are an outage and not an overload, so nothing waits for them.
    private func hasRoomForPoll(at now: Instant) -> Bool {
        let answering = health.nodes(where: \.answers, at: now)
        let withRoom = answering.count { $0.hasRoomForPoll(within: configuration.attemptTimeout / 2) }
        return withRoom >= min(answering.count, configuration.quorum.needed)
    }

    private func write(_ pending: PendingPoll, at now: Instant) {
        let requests = pending.requests(health, now).filter(\.node.acceptsPolls)
        var remaining = requests.count
        if remaining == 0 { pending.arrivals.finish() }
        for (node, commands) in requests {
            pending.poll.addToBacklog(1, of: node)
            node.link.send(commands, timeout: pending.poll.timeout) { outcome in
                pending.poll.addToBacklog(-1, of: node)
                if case .success(let replies) = outcome { pending.arrivals.yield((node, replies)) }
                remaining -= 1
                if remaining == 0 { pending.arrivals.finish() }
            }
        }
    }
}
