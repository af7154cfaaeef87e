import NIOCore
import RedlockNodeModel

/// The transport that carries a node's replies to one client: a socket, or a virtual wire.
protocol ReplyTransport: AnyObject {
    func send(_ bytes: [UInt8])
    func close()
}

/// A test node's side of one client connection, which parses commands and sends their replies in order.
final class ServerConnection {
    private let node: InProcessNode
    private let wire: any ReplyTransport
    private var reader = CommandReader()
    /// The ID of the handover channel to which this connection has subscribed, if any.
    var handoverChannel: UInt64?
    /// The hash of the client's key prefix; see `KeyPrefixes`.
    var prefixHash: String?
    /// Whether the connection was opened before a planned failover, and so leads to the former primary.
    var leadsToFormerPrimary = false
    /// The number of delayed replies that have not been sent yet.
    private var delayedReplies = 0
    /// When the most recent delayed reply is due.
    private var lastReplyDueAt = NIODeadline.uptimeNanoseconds(0)

    init(to node: InProcessNode, over wire: any ReplyTransport) {
        self.node = node
        self.wire = wire
        node.opened(self)
    }

    func received(_ bytes: some Sequence<UInt8>) {
        reader.feed(bytes)
        executePendingCommands()
    }

    /// Executes all complete commands that have arrived, unless the node is frozen. Invalid input closes the connection.
    func executePendingCommands() {
        guard !node.isFrozen else { return }
        var replies: [UInt8] = []
        do {
            while let command = try reader.next() { replies += node.reply(to: command, from: self) }
        } catch {
            close()
            return
        }
        if !replies.isEmpty { send(replies) }
    }

    /// Sends `bytes` to the client after the node's configured delay.
    func send(_ bytes: [UInt8]) {
        // Replies keep their order, even if the delay has just become shorter.
        guard node.delay > .zero || delayedReplies > 0 else {
            wire.send(bytes)
            return
        }
        delayedReplies += 1
        lastReplyDueAt = max(lastReplyDueAt, node.eventLoop.now + node.delay)
        let connection = NIOLoopBound(self, eventLoop: node.eventLoop)
        node.eventLoop.scheduleTask(deadline: lastReplyDueAt) {
            connection.value.delayedReplies -= 1
            connection.value.wire.send(bytes)
        }
    }

    func close() { wire.close() }
}
