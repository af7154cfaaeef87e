import NIOCore

/// The channel handler that connects one client's TCP socket to a test node in real time.
final class ServerSocketHandler: ChannelInboundHandler, ReplyTransport {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let node: InProcessNode
    private var connection: ServerConnection?
    private var context: ChannelHandlerContext?

    init(to node: InProcessNode) { self.node = node }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        connection = ServerConnection(to: node, over: self)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        if let connection { node.closed(connection) }
        self.context = nil
        connection = nil
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { connection?.received(unwrapInboundIn(data).readableBytesView) }
    func errorCaught(context: ChannelHandlerContext, error: any Error) { close() }

    func send(_ bytes: [UInt8]) {
        guard let context else { return }
        context.writeAndFlush(wrapOutboundOut(context.channel.allocator.buffer(bytes: bytes)), promise: nil)
    }

    func close() { context?.close(promise: nil) }
}
