import NIOCore
import NIOEmbedded
import NIOSSL
import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// How the events of a channel reach a connection.
@Suite("NodeChannelHandler", .takesTurns)
struct NodeChannelHandlerTests {
    /// Delivers invalid input during a flush, as SwiftNIO delivers pending input when a write fails.
    private final class Interrupter: ChannelOutboundHandler, NodeTransport, @unchecked Sendable {
        typealias OutboundIn = ByteBuffer

        private(set) var connection: NodeConnection?
        /// Whether the connection had read the input before the first flush returned.
        private(set) var wasReadDuringFlush: Bool?

        func connect(
            _ connection: NodeConnection, to endpoint: NodeEndpoint, tls: NIOSSLContext?, within timeout: Nanoseconds,
            on eventLoop: any EventLoop
        ) {
            guard let loop = eventLoop as? EmbeddedEventLoop else { return }
            self.connection = connection
            let channel = EmbeddedChannel(handlers: [self, NodeChannelHandler(connection, awaitsTLS: false)], loop: loop)
            _ = try? channel.connect(to: SocketAddress(unixDomainSocketPath: "/none"))
        }

        func flush(context: ChannelHandlerContext) {
            context.fireChannelRead(NIOAny(ByteBuffer(string: "no reply")))
            if wasReadDuringFlush == nil { wasReadDuringFlush = connection?.fault != nil }
        }
    }

    @Test("input that arrives during a flush is deferred until the flush has returned")
    func interrupted() throws {
        let loop = EmbeddedEventLoop()
        let network = Interrupter()
        let real = ClientEnvironment.real
        let client = try NodeClient(
            try NodeEndpoint("redis://127.0.0.1"), on: loop,
            in: ClientEnvironment(now: real.now, wallClock: real.wallClock, entropy: real.entropy, transport: network))
        client.link.start()
        loop.run()
        #expect(network.wasReadDuringFlush == false)
        #expect(network.connection?.fault?.kind == .protocolViolation)
        client.link.close()
        loop.run()
    }
}
