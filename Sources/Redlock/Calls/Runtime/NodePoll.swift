import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// Polls the nodes with commands outside the lock protocol, to learn which permits of a semaphore are free or who leads
/// an election, and to read and write the record of a periodic job.
///
/// A node that is silent or has fallen behind is skipped, so that polls do not pile up on its connection. While all
/// nodes are busy, a poll waits for its turn (`NodeGroup.writePolls`).
final class NodePoll: Sendable {
    /// How many read requests a node may leave unanswered before further polls skip it.
    private static let maximumBacklog = 4

    private let coordinator: QuorumCoordinator
    /// How long each node has to answer one poll.
    let timeout: Nanoseconds
    /// Whether `timeout` includes the wait for room, because the polls are steps of a call that has a deadline.
    let isUrgent: Bool
    /// The number of unanswered polls, by the index of the node.
    private let backlog: Mutex<[Int]>

    init(on coordinator: QuorumCoordinator, timeout: Nanoseconds, isUrgent: Bool = false) {
        self.coordinator = coordinator
        self.timeout = timeout
        self.isUrgent = isUrgent
        backlog = Mutex(Array(repeating: 0, count: coordinator.nodes.count))
    }

    /// Sends `commands` to every responsive node whose votes count, and collects the answers in the order of their arrival.
    /// A quarantined node may have lost keys, or kept keys that nobody holds.
    ///
    /// - Parameters:
    ///   - parse: Turns one node's replies into its answer, or returns nil if the replies are errors.
    ///   - isDecided: Whether the answers so far suffice, so that the remaining nodes need not be awaited.
    /// - Returns: The answers. They may not satisfy `isDecided` if nodes failed or the task was cancelled. There are
    ///   none if the client is closed, or if fewer than a quorum of the nodes can be polled.
    func ask<Answer>(
        _ commands: [[[UInt8]]], parse: ([RESPValue]) -> Answer?, until isDecided: ([Answer]) -> Bool,
        onErrorReply: (NodeFault) -> Void = { _ in }
    ) async -> [Answer] {
        let needed = coordinator.configuration.quorum.needed
        let arrivals = submit { health, now in
            let votingNodes = health.nodes(where: \.isReadable, at: now).filter(self.isKeepingUp)
            return votingNodes.count >= needed ? votingNodes.map { (node: $0, commands: commands) } : []
        }
        return await collect(arrivals, parse: { parse($1) }, until: isDecided, onErrorReply: onErrorReply)
    }

    /// Asks as `ask` does, and returns the answers of the first quorum; nil if there is none.
    func askQuorum<Answer>(_ commands: [[[UInt8]]], parse: ([RESPValue]) -> Answer?) async -> [Answer]? {
        let needed = coordinator.configuration.quorum.needed
        let answers = await ask(commands, parse: parse, until: { $0.count == needed })
        return answers.count == needed ? answers : nil
    }

    /// Sends each node its own commands, and collects the answers as `ask` does.
    ///
    /// - Parameter onErrorReply: Gets the fault for each error reply, with the remedy for that node's URL.
    func send<Answer>(
        _ requests: [(node: NodeClient, commands: [[[UInt8]]])], parse: (NodeID, [RESPValue]) -> Answer?,
        until isDecided: ([Answer]) -> Bool, onErrorReply: (NodeFault) -> Void = { _ in }
    ) async -> [Answer] {
        await collect(submit { _, _ in requests }, parse: parse, until: isDecided, onErrorReply: onErrorReply)
    }

    /// Hands a poll to the coordinator, and returns each node's replies as they arrive.
    private func submit(_ requests: @escaping @Sendable (NodeHealth, Instant) -> [PendingPoll.Request]) -> AsyncStream<PendingPoll.Arrival>
    {
        let (arrivals, continuation) = AsyncStream.makeStream(of: PendingPoll.Arrival.self)
        let pending = PendingPoll(of: self, at: coordinator.environment.now(), to: continuation, requests)
        continuation.onTermination = { [weak pending] _ in pending?.isAbandoned.store(true, ordering: .relaxed) }
        coordinator.submit(.poll(pending))
        return arrivals
    }

    private func collect<Answer>(
        _ arrivals: AsyncStream<PendingPoll.Arrival>, parse: (NodeID, [RESPValue]) -> Answer?, until isDecided: ([Answer]) -> Bool,
        onErrorReply: (NodeFault) -> Void
    ) async -> [Answer] {
        var answers: [Answer] = []
        for await (node, replies) in arrivals {
            for case .error(let text) in replies { onErrorReply(NodeFault(errorReply: text, of: node.endpoint.spelling)) }
            guard let answer = parse(node.id, replies) else { continue }
            answers.append(answer)
            if isDecided(answers) { break }
        }
        return answers
    }

    /// The nodes worth polling: those with such a status that have not left too many polls unanswered. Runs on
    /// the coordinator's event loop, because the nodes' health may only be read there.
    func nodes(where isIncluded: @escaping @Sendable (NodeStatus) -> Bool) async -> [NodeClient] {
        await SuspendedCall<[NodeClient]>.suspend(waitingFor: coordinator) { call in
            let read: @Sendable () -> Void = {
                let nodes = self.coordinator.withState { $0.nodeGroup.health.nodes(where: isIncluded, at: $0.environment.now()) }
                call.resume(returning: nodes?.filter(self.isKeepingUp) ?? [])
            }
            let scheduled: Void? = coordinator.mailbox.whileOpen { coordinator.eventLoop.execute(read) }
            if scheduled == nil { call.resume(returning: []) }
        }
    }

    func addToBacklog(_ polls: Int, of node: NodeClient) { backlog.withLock { $0[node.id.index] += polls } }

    private func isKeepingUp(_ node: NodeClient) -> Bool { backlog.withLock { $0[node.id.index] } < Self.maximumBacklog }
}
