import NIOCore
import NIOSSL
import RedlockCore
import RedlockNode
import Synchronization

/// The sockets of one client, with a count of its attempts to connect. A server could only tell the sum over all clients.
final class CountingTransport: NodeTransport, Sendable {
    private let countsByNode = Mutex<[String: Int]>([:])

    /// The real environment, with this transport.
    var environment: ClientEnvironment {
        let real = ClientEnvironment.real
        return ClientEnvironment(now: real.now, wallClock: real.wallClock, entropy: real.entropy, transport: self)
    }

    /// The number of attempts since the last `reset`, for each node that had any.
    var counts: [Int] { countsByNode.withLock { Array($0.values) } }

    func reset() { countsByNode.withLock { $0 = [:] } }

    func connect(
        _ connection: NodeConnection, to endpoint: NodeEndpoint, tls: NIOSSLContext?, within timeout: Nanoseconds,
        on eventLoop: any EventLoop
    ) {
        countsByNode.withLock { $0[endpoint.description, default: 0] += 1 }
        SocketTransport().connect(connection, to: endpoint, tls: tls, within: timeout, on: eventLoop)
    }
}
