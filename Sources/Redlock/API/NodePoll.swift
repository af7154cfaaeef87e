import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// Polls the nodes with commands outside the lock protocol, to learn which permits of a semaphore are free or who leads
/// an election, and to read and write the record of a periodic job.
///
/// Only nodes whose votes count are polled, because a quarantined node may have lost keys, or kept keys that nobody
/// holds. A node that is silent or has fallen behind is skipped, so that polls do not pile up on its connection.
final class NodePoll: Sendable {
    /// How many read requests a node may leave unanswered before further polls skip it.
    private static let maximumBacklog = 4

    private let coordinator: QuorumCoordinator
    /// How long each node has to answer one poll.
    private let timeout: Nanoseconds
    /// The number of unanswered polls, by the index of the node.
    private let backlog: Mutex<[Int]>

    init(on coordinator: QuorumCoordinator, timeout: Nanoseconds) {
        self.coordinator = coordinator
        self.timeout = timeout
        backlog = Mutex(Array(repeating: 0, count: coordinator.nodes.count))
    }

    /// Sends `commands` to every responsive node, and collects the answers in the order of their arrival.
    ///
    /// - Parameters:
    ///   - parse: Turns one node's replies into its answer, or returns nil if the replies are errors.
    ///   - isDecided: Whether the answers so far suffice, so that the remaining nodes need not be awaited.
    ///   - onErrorReply: Gets the fault for each error reply, with the remedy for that node's URL.
    /// - Returns: The answers. They may not satisfy `isDecided` if nodes failed or the task was cancelled. There are
    ///   none if the client is closed, or if fewer than a quorum of the nodes can be polled.
    func ask<Answer>(
        _ commands: [[[UInt8]]], parse: ([RESPValue]) -> Answer?, until isDecided: ([Answer]) -> Bool,
        onErrorReply: (NodeFault) -> Void = { _ in }
    ) async -> [Answer] {
        guard !coordinator.mailbox.isClosed else { return [] }
        let nodes = await responsiveVoters()
        guard nodes.count >= coordinator.configuration.quorum.needed else { return [] }
        let (arrivals, continuation) = AsyncStream.makeStream(of: (NodeClient, [RESPValue]?).self)
        for node in nodes {
            backlog.withLock { $0[node.id.index] += 1 }
            // An unstructured task, because a command cannot be cancelled, and a task group would wait for the slowest
            // node.
            Task(executorPreference: coordinator.environment.taskExecutor) { [self] in
                let replies = try? await node.link.commands(commands, timeout: timeout)
                backlog.withLock { $0[node.id.index] -= 1 }
                continuation.yield((node, replies))
            }
        }
        var answers: [Answer] = []
        for await (node, replies) in arrivals.prefix(nodes.count) {
            guard let replies else { continue }
            for case .error(let text) in replies { onErrorReply(NodeFault(errorReply: text, of: node.endpoint.spelling)) }
            guard let answer = parse(replies) else { continue }
            answers.append(answer)
            if isDecided(answers) { break }
        }
        return answers
    }

    /// The nodes worth polling: those whose votes count and that have not left too many polls unanswered. Runs on
    /// the coordinator's event loop, because the nodes' health may only be read there.
    private func responsiveVoters() async -> [NodeClient] {
        await withUnsafeContinuation { (continuation: UnsafeContinuation<[NodeClient], Never>) in
            let call = SuspendedCall(continuation, waitingFor: coordinator)
            coordinator.eventLoop.execute {
                let readable = self.coordinator.withState { $0.nodeGroup.health.nodes(where: \.isReadable, at: $0.environment.now()) }
                call.resume(returning: readable?.filter(self.isKeepingUp) ?? [])
            }
        }
    }

    private func isKeepingUp(_ node: NodeClient) -> Bool { backlog.withLock { $0[node.id.index] } < Self.maximumBacklog }
}
