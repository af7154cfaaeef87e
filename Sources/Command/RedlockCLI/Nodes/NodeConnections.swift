import CommandOutput
import NIOCore
import NIOPosix
import RedlockCore
import RedlockNode
import Synchronization

/// Connections that count each node's votes as the library does.
typealias NodeConnections = Connections<NodeClient>

/// The thread of all connections. SwiftNIO's shared group has one for each core, and traps if they exceed the limit of open files.
private let connectionThread = MultiThreadedEventLoopGroup(numberOfThreads: 1)

/// Connections to all nodes of a deployment, on which subcommands run queries concurrently. They close on deinit.
final class Connections<Client: Sendable>: Sendable {
    let deployment: Deployment
    private let clients: [Result<(client: Client, link: NodeLink), NodeFault>]
    /// Whether no query has run yet. Only the first query waits for connections. Later ones fail at once for a
    /// disconnected node, so that it delays nothing.
    private let isFirst = Atomic(true)

    /// The time after which a progress line names the nodes that the first query is waiting for.
    private static var progressDelay: Duration { .milliseconds(700) }

    private init(
        _ deployment: Deployment, link: (Client) -> NodeLink,
        makeClient: (NodeEndpoint, NodeID, NodeClientOptions, any EventLoop) throws(NodeFault) -> Client
    ) {
        self.deployment = deployment
        var options = NodeClientOptions()
        options.connectTimeout = deployment.queryTimeout
        // After one timeout, the node counts as down until it accepts a new connection.
        options.stallTimeout = deployment.queryTimeout
        options.clientName = "redlock-cli"
        options.quarantine = deployment.quarantine
        options.drift = deployment.drift
        options.longestLock = deployment.longestLock
        options.keyPrefix = deployment.prefix
        clients = deployment.endpoints.enumerated().map { index, endpoint in
            Result { () throws(NodeFault) in
                let client = try makeClient(endpoint, NodeID(index), options, connectionThread.next())
                return (client, link(client))
            }
        }
    }

    deinit { for case .success(let node) in clients { node.link.close() } }

    /// Runs `body` on all nodes concurrently, without checking what kind of server each is. The results are in node
    /// order.
    ///
    /// - Parameter connecting: whether `body` needs a connection to the node's server.
    func queryUnchecked<Value: Sendable>(
        connecting: Bool = true, _ body: @escaping @Sendable (ConnectedNode, Client) async throws(NodeFault) -> Value
    ) async -> [Result<Value, NodeFault>] {
        let isFirst = connecting && self.isFirst.exchange(false, ordering: .relaxed)
        let progress = ProgressLine()
        defer { progress.end() }
        return await withTaskGroup(of: (Int, Result<Value, NodeFault>)?.self) { group in
            for (index, client) in clients.enumerated() {
                group.addTask {
                    do throws(NodeFault) {
                        let (client, link) = try client.get()
                        if isFirst { try await self.connect(link) }
                        let node = ConnectedNode(id: NodeID(index), link: link, timeout: self.deployment.queryTimeout)
                        return (index, .success(try await body(node, client)))
                    } catch { return (index, .failure(error)) }
                }
            }
            // A child task that returns nil is the timer for the progress line.
            if isFirst {
                group.addTask {
                    try? await Task.sleep(for: Self.progressDelay)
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

    /// Waits until the client is connected. A slow DNS lookup is retried, and a timeout is reported with its remedy.
    private func connect(_ link: NodeLink) async throws(NodeFault) {
        let began = BootClock.now()
        while true {
            do throws(NodeFault) { return try await link.waitUntilUp() } catch {
                let spent = BootClock.now() - began
                let isSlowLookup = error.causes.contains(.slowLookup)
                if isSlowLookup, spent < deployment.dnsTimeout { continue }
                // One silent witness makes a lookup last until the timeout, even if it fails because the others refuse.
                let isRefused = error.isRefusal || error.kind == .tls
                let isTimeout = spent >= deployment.queryTimeout && !isSlowLookup && !isRefused
                throw isTimeout
                    ? error.reworded("\(error.detail)\(ConnectedNode.remedy(after: deployment.queryTimeout))")
                    : error
            }
        }
    }
}

extension Connections where Client == NodeClient {
    /// - Parameters:
    ///   - usesScripts: whether the handshake loads the scripts; by default, as the deployment's clients do.
    ///   - isObserver: see `NodeClientOptions.isObserver`. Only an admission is none, because it amends the stored markers.
    convenience init(_ deployment: Deployment, usesScripts: Bool? = nil, isObserver: Bool = true) {
        self.init(deployment, link: \.link) { endpoint, id, options, eventLoop throws(NodeFault) in
            var options = options
            options.usesScripts = usesScripts ?? deployment.usesScripts
            options.isObserver = isObserver
            return try NodeClient(endpoint, id: id, options: options, on: eventLoop)
        }
    }

    /// Makes the connected nodes check for evictions and flushes. Later queries see the result, once it has arrived.
    func checkForLostKeys() {
        for case .success(let node) in clients { node.client.eventLoop.execute { node.client.verify() } }
    }

    /// Runs `body` on all nodes concurrently, and checks whether each node may vote. The responses are in node order.
    ///
    /// - Parameters:
    ///   - includingUnfit: whether `body` also runs on servers that cannot vote. It must then write nothing to them.
    ///   - faults: for each node, a fault of an earlier query, which is then its answer. May be empty.
    func query<Value: Sendable>(
        includingUnfit: Bool = false, skipping faults: [NodeFault?] = [],
        _ body: @escaping @Sendable (ConnectedNode, NodeVotingStatus) async throws(NodeFault) -> Value
    ) async -> [NodeResponse<Value>] {
        let answers = await queryUnchecked { node, client throws(NodeFault) in
            let votingStatus = try await NodeVotingStatus.read(from: client)
            if !includingUnfit, let refusal = Preflight.refusal(of: votingStatus.identity) {
                return (votingStatus, Result<Value, _>.failure(refusal))
            }
            do throws(NodeFault) {
                if !faults.isEmpty, let fault = faults[node.id.index] { throw fault }
                return (votingStatus, .success(try await body(node, votingStatus)))
            } catch {
                return (votingStatus, .failure(error))
            }
        }
        let statuses = answers.map { try? $0.get().0 }
        let refusals = NodeVotingStatus.refusals(statuses, named: deployment.nodes, mayShareServers: deployment.hasVoters)
        return zip(answers, refusals).map { answer, refusal in
            NodeResponse(votingStatus: try? answer.get().0, refusal: refusal, answer: answer.flatMap(\.1))
        }
    }
}

extension Connections where Client == CommandClient {
    /// Makes connections that only log in, so that they reach a server that the library refuses, too.
    convenience init(inspecting deployment: Deployment) {
        self.init(deployment, link: \.link) { endpoint, _, options, eventLoop throws(NodeFault) in
            try CommandClient(inspecting: endpoint, options: options, on: eventLoop)
        }
    }
}
