import NIOCore
import NIOPosix
import Synchronization

/// A ``FaultLink`` from every client to every node, all on one event loop.
package final class FaultProxy: Sendable {
    private let group: MultiThreadedEventLoopGroup
    /// The links, indexed by client and then by node.
    package let links: [[FaultLink]]
    private let origins = ConnectionOrigins()

    /// - Parameter forwardsHalfClosure: whether a client that closes only its sending side, as `nc -N` does, still gets its replies.
    package init(clients: Int, nodePorts: [Int], forwardsHalfClosure: Bool = false) async throws {
        group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        var links = [[FaultLink]](repeating: [], count: clients)
        for client in 0..<clients {
            for port in nodePorts {
                let link = try await FaultLink(to: port, on: group.next(), forwardsHalfClosure: forwardsHalfClosure) { [origins] in
                    origins.record($0, of: client)
                }
                links[client].append(link)
            }
        }
        self.links = links
    }

    /// The node URLs that lead a client through its links.
    ///
    /// - Parameter authority: the path of the nodes' CA certificate, if they use TLS.
    package func urls(for client: Int, trusting authority: String? = nil) -> [String] {
        ports(of: client).map { port in
            authority.map { "rediss://localhost:\(port)?ca=\($0)" } ?? "redis://127.0.0.1:\(port)"
        }
    }

    /// The ports on 127.0.0.1 that lead a client through its links, in the order of the nodes.
    package func ports(of client: Int) -> [Int] { links[client].map(\.port) }

    /// The links from each of `clients` to each of `nodes`.
    package func links(_ clients: [Int], _ nodes: [Int]) -> [FaultLink] { clients.flatMap { client in nodes.map { links[client][$0] } } }

    /// The client behind the latest connection that a node has got from this port, even if that has been closed.
    package func client(from port: Int, to nodePort: Int) -> Int? { origins.client(from: port, to: nodePort) }

    /// The number of Pub/Sub messages that were dropped on the links of a client.
    package func lostMessages(of client: Int) -> Int { links[client].reduce(0) { $0 + $1.lostMessages } }

    /// Returns when the event loop has finished its current pass over the connections.
    package func waitUntilResponsive() async { try? await group.next().submit {}.get() }

    package func stop() async {
        for link in links.joined() { link.close() }
        try? await group.shutdownGracefully()
    }
}

/// For which client the links have made each connection to a node.
private final class ConnectionOrigins: Sendable {
    private struct Ports: Hashable { let link, node: Int? }

    private let clients = Mutex<[Ports: Int]>([:])

    func record(_ connection: any Channel, of client: Int) {
        let ports = Ports(link: connection.localAddress?.port, node: connection.remoteAddress?.port)
        clients.withLock { $0[ports] = client }
    }

    func client(from port: Int, to nodePort: Int) -> Int? { clients.withLock { $0[Ports(link: port, node: nodePort)] } }
}
