import NIOCore
import NIOEmbedded
import NIOSSL
import RedlockCore
import Testing

@testable import RedlockNode

/// How the events of a channel reach a connection.
@Suite("NodeChannelHandler")
struct NodeChannelHandlerTests {
    /// Brings bytes during a flush, as SwiftNIO does when it cannot write.
    private final class Interrupter: ChannelOutboundHandler, NodeTransport, @unchecked Sendable {
        typealias OutboundIn = ByteBuffer

        private(set) var connection: NodeConnection?
        private(set) var wasReady: Bool?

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
            if wasReady == nil { wasReady = connection?.fault != nil }
        }
    }

    @Test("what comes in the middle of a write waits until its end")
    func interrupted() throws {
        let (loop, network) = (EmbeddedEventLoop(), Interrupter())
        let real = ClientEnvironment.real
        let client = try NodeClient(
            try NodeEndpoint("redis://127.0.0.1"), on: loop,
            in: ClientEnvironment(now: real.now, wallClock: real.wallClock, entropy: real.entropy, transport: network))
        client.start()
        loop.run()
        #expect(network.wasReady == false)
        #expect(network.connection?.fault?.kind == .protocolViolation)
        client.close()
        loop.run()
    }
}
