import NIOCore
import NIOPosix
import NIOSSL
import NIOTLS

/// Adapts a SwiftNIO channel to a `NodeConnection`: forwards the channel's events, and writes the connection's bytes.
final class NodeChannelHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let connection: NodeConnection
    private let awaitsTLS: Bool
    private let serverName: String?
    private let checksName: Bool
    private var context: ChannelHandlerContext?
    private var isFlushing = false
    /// How many reads are queued on the event loop. Later reads queue behind them, to keep the bytes in order.
    private var deferredReads = 0

    /// Creates the SwiftNIO handler that forwards a channel's events to `connection`.
    ///
    /// - Parameters:
    ///   - serverName: the name that the server's certificate must have; nil if it is checked for an IP address.
    ///   - checksName: whether TLS verifies that name or address. Like `serverName`, it only words errors.
    init(_ connection: NodeConnection, awaitsTLS: Bool, serverName: String? = nil, checksName: Bool = true) {
        self.connection = connection
        self.awaitsTLS = awaitsTLS
        self.serverName = serverName
        self.checksName = checksName
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }
    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    func channelActive(context: ChannelHandlerContext) {
        connection.accepted(over: self, at: context.remoteAddress)
        // With TLS, the first byte must wait for the TLS handshake.
        if !awaitsTLS { connection.ready() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted? = event as? TLSUserEvent { connection.ready() }
        context.fireUserInboundEventTriggered(event)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = unwrapInboundIn(data)
        guard isFlushing || deferredReads > 0 else {
            connection.received(bytes)
            return
        }
        // When a write fails, SwiftNIO reads the remaining input from within the flush. The coordinator is then in the
        // middle of writing, and must not be re-entered with answers.
        deferredReads += 1
        let handler = NIOLoopBound(self, eventLoop: context.eventLoop)
        context.eventLoop.execute {
            handler.value.deferredReads -= 1
            handler.value.connection.received(bytes)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if NodeFault.isHangUp(error) {
            // No fault is recorded here, because `NodeConnection` explains a hang-up by the stage that it has reached.
            context.close(promise: nil)
        } else {
            let spelling = connection.link.endpoint.spelling
            let presented = certificate.map {
                PresentedCertificate(
                    $0, expectedName: serverName, address: context.remoteAddress?.ipAddress, checksName: checksName, spelling: spelling)
            }
            connection.end(NodeFault(connecting: error, to: spelling, presented: presented))
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        // Deferred, because SwiftNIO may call this from within a write of the coordinator.
        let connection = NIOLoopBound(connection, eventLoop: context.eventLoop)
        context.eventLoop.execute { connection.value.closed() }
    }
}

extension NodeChannelHandler: NodeWire {
    var isWritable: Bool { context?.channel.isWritable ?? false }
    func write(_ bytes: ByteBuffer) { context?.write(wrapOutboundOut(bytes), promise: nil) }

    func flush() {
        isFlushing = true
        context?.flush()
        isFlushing = false
    }

    func close() { context?.close(promise: nil) }

    func abort() {
        guard let context else { return }
        _ = (context.channel as? any SocketOptionProvider)?.setSoLinger(System.noLinger)
        // Closing from the TLS handler's context skips the TLS shutdown, which would wait for the server's reply.
        let tls = try? context.pipeline.syncOperations.context(handlerType: NIOSSLClientHandler.self)
        (tls ?? context).close(promise: nil)
    }

    var certificateEnd: Int64? { certificate.map { Int64($0.notValidAfter) } }

    private var certificate: NIOSSLCertificate? {
        (try? context?.pipeline.syncOperations.handler(type: NIOSSLClientHandler.self))?.peerCertificate
    }
}
