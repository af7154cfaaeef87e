import NIOCore
import RedlockNodeModel

/// The way for a node's bytes to one client.
protocol FleetWire: AnyObject {
    func send(_ bytes: [UInt8])
    func close()
}

/// What a node knows of a client's connection.
final class FleetConnection {
    private let node: FleetNode
    private let wire: any FleetWire
    private var reader = CommandReader()
    /// What it subscribed to.
    var inbox: UInt64?
    /// The hash of the client's key prefix; see `KeyPrefixes`.
    var prefixHash: String?
    /// How many replies wait, and until when the last of them does.
    private var (delayed, sendAt) = (0, NIODeadline.uptimeNanoseconds(0))

    init(to node: FleetNode, over wire: any FleetWire) {
        (self.node, self.wire) = (node, wire)
        node.opened(self)
    }

    func received(_ bytes: some Sequence<UInt8>) {
        reader.feed(bytes)
        answer()
    }

    /// Executes what has arrived, unless the node is frozen.
    func answer() {
        guard !node.isPaused else { return }
        var replies: [UInt8] = []
        do {
            while let command = try reader.next() { replies += node.reply(to: command, from: self) }
        } catch {
            return close()
        }
        if !replies.isEmpty { send(replies) }
    }

    func send(_ bytes: [UInt8]) {
        // Replies keep their order, also if the delay has just become shorter.
        guard node.delay > .zero || delayed > 0 else { return wire.send(bytes) }
        delayed += 1
        sendAt = max(sendAt, node.eventLoop.now + node.delay)
        let connection = NIOLoopBound(self, eventLoop: node.eventLoop)
        node.eventLoop.scheduleTask(deadline: sendAt) {
            connection.value.delayed -= 1
            connection.value.wire.send(bytes)
        }
    }

    func close() { wire.close() }
}
