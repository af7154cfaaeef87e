import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// Sends read-only commands to the nodes again and again: which permits are free, or who leads.
///
/// Only nodes whose votes count are asked, because a quarantined node may have lost keys, or kept some that nobody holds. A node that is
/// silent or has fallen behind is left out, so that questions do not pile up on its connection.
final class NodePoll: Sendable {
    /// How many polls a node may leave unanswered before it is left out.
    private static let longestBacklog = 4

    private let coordinator: QuorumCoordinator
    private let timeout: Nanoseconds
    /// The number of unanswered polls, by the index of the node.
    private let backlog: Mutex<[Int]>

    init(on coordinator: QuorumCoordinator, timeout: Nanoseconds) {
        self.coordinator = coordinator
        self.timeout = timeout
        backlog = Mutex(Array(repeating: 0, count: coordinator.nodes.count))
    }

    /// Sends `commands`, and collects the nodes' answers in the order of their arrival.
    ///
    /// - Parameters:
    ///   - parse: turns one node's replies into its answer; nil if they are errors.
    ///   - isDecided: whether these answers suffice, so that no other node is waited for.
    /// - Returns: the answers; fewer than `isDecided` needs if the other nodes gave none, or the task was cancelled.
    func ask<Answer>(
        _ commands: [[[UInt8]]], parse: ([RESPValue]) -> Answer?, until isDecided: ([Answer]) -> Bool
    ) async -> [Answer] {
        guard !coordinator.mailbox.isClosed else { return [] }
        let nodes = await responsiveVoters()
        guard nodes.count >= coordinator.configuration.quorum.needed else { return [] }
        let (arrivals, arrival) = AsyncStream.makeStream(of: [RESPValue]?.self)
        for node in nodes {
            backlog.withLock { $0[node.id.index] += 1 }
            // Unstructured, because a command cannot be cancelled, and the caller must not wait for the slowest node.
            Task(executorPreference: coordinator.environment.taskExecutor) { [self] in
                let replies = try? await node.commands(commands, timeout: timeout)
                backlog.withLock { $0[node.id.index] -= 1 }
                arrival.yield(replies)
            }
        }
        var answers: [Answer] = []
        for await replies in arrivals.prefix(nodes.count) {
            guard let replies, let answer = parse(replies) else { continue }
            answers.append(answer)
            if isDecided(answers) { break }
        }
        return answers
    }

    private func responsiveVoters() async -> [NodeClient] {
        await withUnsafeContinuation { (continuation: UnsafeContinuation<[NodeClient], Never>) in
            let call = SuspendedCall(continuation, in: coordinator.environment)
            coordinator.eventLoop.execute {
                let voters = self.coordinator.withState { $0.nodeGroup.readableNodes(at: $0.environment.now()) } ?? .empty
                call.resume(returning: self.coordinator.nodes.filter { voters.contains($0.id) && self.keepsUp($0) })
            }
        }
    }

    private func keepsUp(_ node: NodeClient) -> Bool { backlog.withLock { $0[node.id.index] } < Self.longestBacklog }
}
