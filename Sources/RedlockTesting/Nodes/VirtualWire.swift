import NIOCore
import NIOSSL
import RedlockCore
import RedlockNode
import VirtualTime

/// Connects clients to the test's own nodes. No other endpoint can be reached in virtual time.
extension VirtualThread: NodeTransport {
    func connect(
        _ connection: NodeConnection, to endpoint: NodeEndpoint, tls: NIOSSLContext?, within timeout: Nanoseconds,
        on eventLoop: any EventLoop
    ) {
        guard let client = (eventLoop as? VirtualLoop)?.timers as? VirtualProcess else { return }
        client.plan(in: 0) {
            guard !client.isKilled else {
                connection.couldNotConnect(NodeFault(.notConnected, "is out of reach, because the test has killed this client"))
                return
            }
            guard let (node, loop) = self.nodes["\(endpoint)"] else {
                connection.couldNotConnect(
                    NodeFault(.notConnected, "is not a node of a TestFleet in this test, and can't be reached in virtual time"))
                return
            }
            guard node.isUp else {
                connection.couldNotConnect(NodeFault(.notConnected, "is not running: connection refused", symptoms: [.refusesConnections]))
                return
            }
            connection.accepted(over: VirtualWire(from: connection, at: client, to: node, on: loop, shuffler: self.shuffler))
            connection.ready()
        }
    }
}

/// An in-memory connection between a client and a node. Bytes arrive in order, and take no virtual time.
final class VirtualWire: NodeWire, ReplyTransport {
    private let client: NodeConnection
    private let clientSide: VirtualProcess
    private let node: InProcessNode
    private let nodeSide: any VirtualTimers
    private var connection: ServerConnection?
    /// The bytes that the client has written since its last flush.
    private var unsent: [UInt8] = []
    private var isOpen = true
    private let shuffler: Shuffler?
    private let toNode = Shuffler.Link()
    private let toClient = Shuffler.Link()

    init(
        from client: NodeConnection, at clientSide: VirtualProcess, to node: InProcessNode, on eventLoop: VirtualLoop,
        shuffler: Shuffler?
    ) {
        self.client = client
        self.clientSide = clientSide
        self.node = node
        self.shuffler = shuffler
        nodeSide = eventLoop.timers
        connection = ServerConnection(to: node, over: self)
        clientSide.opened(self)
    }

    var isWritable: Bool { true }
    var certificateEnd: Int64? { nil }

    func write(_ bytes: ByteBuffer) { unsent += bytes.readableBytesView }

    func flush() {
        guard isOpen, !unsent.isEmpty else { return }
        let bytes = unsent
        unsent = []
        deliver(over: toNode, to: nodeSide) { self.connection?.received(bytes) }
    }

    func send(_ bytes: [UInt8]) {
        deliver(over: toClient, to: clientSide) { if self.isOpen { self.client.received(ByteBuffer(bytes: bytes)) } }
    }

    func close() {
        guard isOpen else { return }
        isOpen = false
        clientSide.closed(self)
        deliver(over: toClient, to: clientSide) { self.client.closed() }
        deliver(over: toNode, to: nodeSide) {
            if let connection = self.connection { self.node.closed(connection) }
            self.connection = nil
        }
    }

    func abort() { close() }

    /// Schedules the delivery `body` on the receiver's event loop. In a test with a nonzero seed, deliveries on
    /// different connections happen in a random order that the seed determines.
    private func deliver(over link: Shuffler.Link, to receiver: any VirtualTimers, _ body: @escaping () -> Void) {
        guard let shuffler else {
            receiver.plan(in: 0, body)
            return
        }
        shuffler.send(over: link) { receiver.plan(in: 0, body) }
    }
}
