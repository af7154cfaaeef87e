import NIOCore
import NIOEmbedded
import NIOSSL
import RedlockCore
import RedlockNodeModel

@testable import RedlockNode

/// One address in front of two modelled servers, and a node client that uses it, in virtual time.
///
/// A connection stays with the server to which the address led when it was opened.
final class ModelAddress: NodeTransport, NodeClientDelegate, @unchecked Sendable {
    /// How long a request takes to reach its server, which answers at once.
    static let latency = Nanoseconds.milliseconds(10)

    private let loop = EmbeddedEventLoop()
    private(set) var now = Instant(nanoseconds: 1_800_000_000_000_000_000)
    var servers: [NodeServer]
    /// The index of the server to which new connections lead.
    var target = 0
    /// How far the servers' clocks are ahead of the client's.
    var clockLead = Nanoseconds.zero
    /// Replaces the servers' replies to the script that records a term.
    var forgedMarker: TermMarker?
    private(set) var lastConnectAt = Instant.distantPast
    private(set) var votes: [Vote?] = []
    private var wires: [Wire] = []
    private var clients: [NodeClient] = []

    init() {
        let node = SimulatedNode(startedAt: now - .seconds(86_400))
        servers = [NodeServer(node, number: 1), NodeServer(node, number: 2)]
    }

    /// Starts a client whose only node is this address, with a `failover` of 2 s and a Q of 60 s.
    func connect(isObserver: Bool = false) throws -> NodeClient {
        var options = NodeClientOptions()
        options.longestLock = .seconds(60)
        options.isOnlyNode = true
        options.isObserver = isObserver
        let real = ClientEnvironment.real
        let environment = ClientEnvironment(now: { self.now }, wallClock: real.wallClock, entropy: real.entropy, transport: self)
        let client = try NodeClient(NodeEndpoint("redis://127.0.0.1?failover=2s"), options: options, on: loop, in: environment)
        client.delegate = self
        clients.append(client)
        client.link.start()
        loop.run()
        return client
    }

    func advance(_ span: Nanoseconds) { advance(span) {} }

    /// Advances time in steps of `latency`, and calls `check` after each.
    func advance(_ span: Nanoseconds, checking check: () throws -> Void) rethrows {
        for _ in 0..<span.count / Self.latency.count {
            now = now + Self.latency
            loop.advanceTime(by: .nanoseconds(Self.latency.count))
            try check()
        }
    }

    func dropConnections() {
        for wire in wires { wire.close() }
        loop.run()
    }

    func close() {
        for client in clients { client.link.close() }
        advance(.seconds(5))
        clients = []
    }

    func connect(
        _ connection: NodeConnection, to endpoint: NodeEndpoint, tls: NIOSSLContext?, within timeout: Nanoseconds,
        on eventLoop: any EventLoop
    ) {
        lastConnectAt = now
        let wire = Wire(connection, to: target, behind: self)
        wires.append(wire)
        connection.accepted(over: wire)
        connection.ready()
    }

    func node(_ id: NodeID, answered answers: [NodeAnswer]) { votes += answers.map(\.vote) }
    func nodeChanged(_ id: NodeID, isUp: Bool) {}

    private func reply(to command: [[UInt8]], from server: Int) -> [UInt8] {
        guard let forgedMarker, NodeServer.recordsTerm(command) else { return servers[server].reply(to: command, at: now + clockLead) }
        return RESPValue.bulk(Array(NodeServer.text(of: forgedMarker).utf8)).encoded
    }

    private final class Wire: NodeWire, @unchecked Sendable {
        let isWritable = true
        let certificateEnd: Int64? = nil
        private let connection: NodeConnection
        private let server: Int
        private let address: ModelAddress
        private var reader = CommandReader()
        private var isOpen = true

        init(_ connection: NodeConnection, to server: Int, behind address: ModelAddress) {
            self.connection = connection
            self.server = server
            self.address = address
        }

        func write(_ bytes: ByteBuffer) { reader.feed(bytes.readableBytesView) }

        func flush() {
            let commands = Array(AnyIterator { try? self.reader.next() })
            address.loop.scheduleTask(in: .nanoseconds(ModelAddress.latency.count)) { [self] in
                guard isOpen else { return }
                connection.received(ByteBuffer(bytes: commands.flatMap { address.reply(to: $0, from: server) }))
            }
        }

        func abort() { close() }

        func close() {
            guard isOpen else { return }
            isOpen = false
            address.wires.removeAll { $0 === self }
            address.loop.execute { self.connection.closed() }
        }
    }
}
