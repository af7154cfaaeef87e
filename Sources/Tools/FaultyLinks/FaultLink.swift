import NIOCore
import NIOPosix
import Synchronization

/// A TCP proxy between one client and one node, which injects network faults.
///
/// Each fault has an ID, and several faults can be active at once. All mutable state is confined to the proxy's event
/// loop, hence `@unchecked Sendable`.
package final class FaultLink: @unchecked Sendable {
    let eventLoop: any EventLoop
    /// The loopback port that the client connects to instead of the node's port.
    package private(set) var port = 0
    private var listener: (any Channel)?
    private var node: (host: String, port: Int)
    private var faults: [Int: LinkCondition] = [:]
    /// The combined effect of all active faults.
    private(set) var condition = LinkCondition()
    /// The streams of all connections. A stream is kept until its receiver closes, so that bytes from a client that has
    /// disconnected are still delivered when the link heals.
    private var streams: [ObjectIdentifier: LinkStream] = [:]
    private let lost = Atomic<Int>(0)
    private let didConnect: @Sendable (any Channel) -> Void
    private(set) var interceptor: (@Sendable (HeldRequest) -> Void)?

    /// Listens on a free port of loopback.
    ///
    /// - Parameter didConnect: called with each connection to the node, before any bytes are sent on it.
    init(
        to nodePort: Int, on eventLoop: any EventLoop, forwardsHalfClosure: Bool, didConnect: @escaping @Sendable (any Channel) -> Void
    ) async throws {
        self.didConnect = didConnect
        node = ("127.0.0.1", nodePort)
        self.eventLoop = eventLoop
        let listener = try await ServerBootstrap(group: eventLoop)
            .childChannelOption(.allowRemoteHalfClosure, value: forwardsHalfClosure)
            .childChannelInitializer { channel in channel.eventLoop.makeCompletedFuture { try self.accept(channel) } }
            .bind(host: "127.0.0.1", port: 0).get()
        try await eventLoop.submit { (self.listener, self.port) = (listener, listener.localAddress?.port ?? 0) }.get()
    }

    /// The number of Pub/Sub messages that this link has dropped.
    package var lostMessages: Int { lost.load(ordering: .relaxed) }

    func countLostMessage() { lost.add(1, ordering: .relaxed) }

    /// Activates a fault under the ID `fault`. The fault affects all bytes that are sent after this method returns.
    package func begin(_ fault: Int, _ condition: LinkCondition) async { await change { $0.faults[fault] = condition } }

    /// Ends the fault with this ID, and delivers the bytes that it held back.
    package func end(_ fault: Int) async { await change { $0.faults[fault] = nil } }

    /// Holds back each further request of the client, and hands it to `interceptor`, which is called on the event loop.
    package func intercept(_ interceptor: @escaping @Sendable (HeldRequest) -> Void) async { await change { $0.interceptor = interceptor } }

    /// Delivers all intercepted requests, and lets further ones pass.
    package func stopIntercepting() async {
        await change { link in
            link.interceptor = nil
            for stream in link.streams.values { if let request = stream.heldRequest { stream.release(request) } }
        }
    }

    /// Resets the current connections, and forwards new ones to another port, as after a failover.
    package func divert(to port: Int) async {
        await change { link in
            link.node = ("127.0.0.1", port)
            for stream in link.streams.values { stream.reset() }
        }
    }

    /// Forwards new connections to another address and leaves the current ones alone, as a changed DNS record does.
    package func forwardNewConnections(to port: Int, on host: String = "127.0.0.1") async { await change { $0.node = (host, port) } }

    private func change(_ change: @escaping @Sendable (FaultLink) -> Void) async {
        // `submit` fails only if the proxy has been stopped.
        try? await eventLoop.submit {
            change(self)
            self.condition = self.faults.values.reduce(LinkCondition()) { $0.combined(with: $1) }
            for stream in self.streams.values { stream.deliverDueBytes() }
        }.get()
    }

    /// Ends the current connections with a TCP reset.
    package func reset() { eventLoop.execute { for stream in self.streams.values { stream.reset() } } }

    /// Silently drops all further bytes of the current connections, like a firewall that has lost its state. New
    /// connections work.
    package func forget() { eventLoop.execute { for stream in self.streams.values { stream.dropEverything() } } }

    func close() {
        eventLoop.execute { self.listener?.close(promise: nil) }
        reset()
    }

    /// Connects to the node for a new client connection, with one stream for each direction.
    private func accept(_ client: any Channel) throws {
        // Not `connect(host:port:)`, whose resolver answers from another thread, perhaps after the proxy has stopped.
        let address = try SocketAddress(ipAddress: node.host, port: node.port)
        let opening = ConnectionOpening()
        let requests = LinkStream(on: self, heldBy: \.holdsRequests, opening: opening)
        let replies = LinkStream(on: self, heldBy: \.holdsReplies, opening: opening, answering: requests)
        for stream in [requests, replies] { streams[ObjectIdentifier(stream)] = stream }
        replies.connect(to: client)
        try client.pipeline.syncOperations.addHandler(requests)
        let bound = NIOLoopBound(replies, eventLoop: eventLoop)
        ClientBootstrap(group: eventLoop)
            .channelInitializer { node in
                node.eventLoop.makeCompletedFuture { try node.pipeline.syncOperations.addHandler(bound.value) }
            }
            .connect(to: address)
            .assumeIsolated().whenComplete { result in
                switch result {
                case .success(let node):
                    self.didConnect(node)
                    requests.connect(to: node)
                case .failure:
                    requests.receiverDidClose()
                    replies.reset()
                }
            }
    }

    func remove(_ stream: LinkStream) { streams[ObjectIdentifier(stream)] = nil }
}
