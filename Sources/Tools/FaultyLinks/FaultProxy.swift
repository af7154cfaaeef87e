import NIOCore
import NIOPosix

/// A ``FaultLink`` from every client to every node, all on one event loop.
package final class FaultProxy: Sendable {
    private let group: MultiThreadedEventLoopGroup
    /// The links, indexed by client and then by node.
    package let links: [[FaultLink]]

    package init(clients: Int, nodePorts: [Int]) async throws {
        group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        var links = [[FaultLink]](repeating: [], count: clients)
        for client in 0..<clients {
            for port in nodePorts { links[client].append(try await FaultLink(to: port, on: group.next())) }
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

    /// The number of Pub/Sub messages that were dropped on the links of a client.
    package func lostMessages(of client: Int) -> Int { links[client].reduce(0) { $0 + $1.lostMessages } }

    package func stop() async {
        for link in links.joined() { link.close() }
        try? await group.shutdownGracefully()
    }
}
