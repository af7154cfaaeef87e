package import NIOCore
package import NIOSSL
package import RedlockCore

/// Makes connections to nodes. Real clients use `SocketTransport`; the simulator and tests bring their own network.
package protocol NodeTransport: Sendable {
    /// Begins to connect, and reports every event of the attempt and of the socket to `connection`, on `eventLoop`.
    func connect(
        _ connection: NodeConnection, to endpoint: NodeEndpoint, tls: NIOSSLContext?, within timeout: Nanoseconds,
        on eventLoop: any EventLoop)
}

/// The writing side of a connection that a node has accepted.
package protocol NodeWire: AnyObject {
    /// False under backpressure, when the node takes bytes more slowly than they are written.
    var isWritable: Bool { get }
    /// Queues bytes for the next `flush()`.
    func write(_ bytes: ByteBuffer)
    func flush()
    /// Closes the connection. The end is reported to the `NodeConnection` later, not from within this call.
    func close()
    /// Closes the connection like `close()`, and discards written bytes that have not reached the node, without
    /// retransmitting them.
    func abort()
    /// When the server's certificate expires, in seconds since 1970; nil without TLS.
    var certificateEnd: Int64? { get }
}
