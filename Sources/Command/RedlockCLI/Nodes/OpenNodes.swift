import CommandOutput
import NIOCore
import NIOPosix
import RedlockCore
import RedlockNode
import Synchronization

/// Connections to all nodes, for one look or for many. They close when nobody uses this any more.
final class OpenNodes: Sendable {
    let deployment: Deployment
    private let clients: [Result<NodeClient, NodeFault>]
    /// The first question waits for connections. Later, a node without one counts as away, so that it delays nothing.
    private let isFirst = Atomic(true)

    /// When people are told what takes so long.
    private static let unexplained = Duration.milliseconds(700)

    init(_ deployment: Deployment, handshakeKind: NodeClientOptions.HandshakeKind? = nil) {
        self.deployment = deployment
        var options = NodeClientOptions()
        options.connectTimeout = deployment.lookTimeout
        // After one wait in vain, the node counts as away until it accepts a new connection.
        options.stallTimeout = deployment.lookTimeout
        options.clientName = "redlock-cli"
        (options.quarantine, options.drift) = (deployment.quarantine, deployment.drift)
        options.longestLock = deployment.longestLock
        options.handshakeKind = handshakeKind ?? deployment.handshakeKind
        clients = deployment.endpoints.enumerated().map { index, endpoint in
            Result { () throws(NodeFault) in
                try NodeClient(endpoint, id: NodeID(index), options: options, on: MultiThreadedEventLoopGroup.singleton.next())
            }
        }
    }

    deinit { for case .success(let client) in clients { client.close() } }

    /// Asks all nodes at once. The results are in the order of the nodes.
    ///
    /// - Parameter asksUnfit: whether to ask servers that can have no vote, too. They may be read, but not changed.
    func visit<Value: Sendable>(
        asksUnfit: Bool = false, _ body: @escaping @Sendable (VisitedNode, NodeStanding) async throws(NodeFault) -> Value
    ) async -> [Visit<Value>] {
        let answers = await ask { node throws(NodeFault) in
            let standing = try await NodeStanding.read(from: node.client)
            if !asksUnfit, let refusal = Preflight.refusal(of: standing.identity) { return (standing, Result<Value, _>.failure(refusal)) }
            do throws(NodeFault) { return (standing, .success(try await body(node, standing))) } catch {
                return (standing, .failure(error))
            }
        }
        let refusals = NodeStanding.refusals(answers.map { try? $0.get().0 }, named: deployment.nodes)
        return zip(answers, refusals).map { answer, refusal in
            Visit(standing: try? answer.get().0, refusal: refusal, answer: answer.flatMap(\.1))
        }
    }

    /// The same for what may be no node at all.
    func ask<Value: Sendable>(
        _ body: @escaping @Sendable (VisitedNode) async throws(NodeFault) -> Value
    ) async -> [Result<Value, NodeFault>] {
        let isFirst = isFirst.exchange(false, ordering: .relaxed)
        let progress = ProgressLine()
        defer { progress.end() }
        return await withTaskGroup(of: (Int, Result<Value, NodeFault>)?.self) { group in
            for (index, client) in clients.enumerated() {
                group.addTask {
                    do throws(NodeFault) {
                        let client = try client.get()
                        if isFirst { try await self.connect(client) }
                        return (index, .success(try await body(VisitedNode(client: client, timeout: self.deployment.lookTimeout))))
                    } catch { return (index, .failure(error)) }
                }
            }
            if isFirst {
                group.addTask {
                    try? await Task.sleep(for: Self.unexplained)
                    return nil
                }
            }
            var results = [Result<Value, NodeFault>?](repeating: nil, count: clients.count)
            while results.contains(where: { $0 == nil }), let next = await group.next() {
                if let (index, result) = next {
                    results[index] = result
                } else {
                    let missing = zip(deployment.nodes, results).filter { $1 == nil }.map(\.0)
                    progress.show("waiting for \(missing.joined(separator: ", "))")
                }
            }
            group.cancelAll()
            return results.map { $0 ?? .failure(NodeFault(.notConnected, "was not asked")) }
        }
    }

    private func connect(_ client: NodeClient) async throws(NodeFault) {
        let began = BootClock.now()
        while true {
            do throws(NodeFault) { return try await client.waitUntilUp() } catch {
                let spent = BootClock.now() - began
                // `redlock run` would wait, too.
                if error == .slowLookup, spent < Nanoseconds(deployment.timeout ?? .seconds(10)) { continue }
                let isSilent = spent >= deployment.lookTimeout && error != .slowLookup
                throw isSilent ? NodeFault(error.kind, "\(error.detail)\(VisitedNode.remedy(after: deployment.lookTimeout))") : error
            }
        }
    }
}
