import Foundation
import NIOCore

/// One direction of a connection between a client and a node: reads one of the two channels, and writes to the other. Bytes wait here until
/// the link lets them pass, in order.
///
/// Belongs to the proxy's event loop. Bytes are delivered even if the sender is gone. So a node may execute a command long after
/// the client gave up.
final class LinkStream: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let link: FaultLink
    private let isHeld: KeyPath<LinkCondition, Bool>
    private var queue: CircularBuffer<(bytes: ByteBuffer, due: NIODeadline)> = []
    private var target: (any Channel)?
    private var isOver = false
    private var isForgotten = false
    private var isPumping = false
    private var lastDue = NIODeadline.uptimeNanoseconds(0)

    /// How a message of a channel begins. Nodes write each one as a whole.
    private static let message = Array("*3\r\n$7\r\nmessage\r\n".utf8)

    init(on link: FaultLink, heldBy isHeld: KeyPath<LinkCondition, Bool>) { (self.link, self.isHeld) = (link, isHeld) }

    func connect(to channel: any Channel) {
        target = channel
        channel.closeFuture.assumeIsolated().whenComplete { _ in self.link.drop(self) }
        pump()
    }

    /// The receiver gets a reset instead of an orderly end.
    func reset() {
        guard let target else { return }
        (target as? any SocketOptionProvider)?.setSoLinger(linger(l_onoff: 1, l_linger: 0)).whenComplete { _ in target.close(promise: nil) }
    }

    /// Drops whatever is sent from now on.
    func forget() {
        isForgotten = true
        queue.removeAll()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isForgotten else { return }
        let (bytes, condition) = (unwrapInboundIn(data), link.condition)
        if condition.losesMessages, bytes.readableBytesView.starts(with: Self.message) { return link.loseMessage() }
        let jitter = condition.jitter.nanoseconds > 0 ? Int64.random(in: 0...condition.jitter.nanoseconds) : 0
        var rest = bytes
        while rest.readableBytes > 0 {
            guard let part = rest.readSlice(length: min(condition.slice ?? rest.readableBytes, rest.readableBytes)) else { break }
            let step: TimeAmount = condition.slice == nil ? .zero : .microseconds(500)
            lastDue = max(lastDue + step, .now() + condition.delay + .nanoseconds(jitter))
            queue.append((part, lastDue))
        }
        pump()
    }

    /// The sender is gone. The receiver learns that after it got all bytes.
    func channelInactive(context: ChannelHandlerContext) {
        isOver = true
        pump()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    /// Delivers what is due. Called again when the link changes.
    func pump() {
        guard let target, !link.condition[keyPath: isHeld], !isPumping else { return }
        var isWritten = false
        while let next = queue.first {
            if next.due > .now() {
                isPumping = true
                link.eventLoop.assumeIsolated().scheduleTask(deadline: next.due) {
                    self.isPumping = false
                    self.pump()
                }
                break
            }
            queue.removeFirst()
            target.write(next.bytes, promise: nil)
            isWritten = true
        }
        if isWritten { target.flush() }
        guard isOver, queue.isEmpty, !isForgotten else { return }
        // A channel that closes drops what it has not sent yet, as in the moment in which it has connected.
        target.writeAndFlush(ByteBuffer()).whenComplete { _ in target.close(promise: nil) }
    }
}
