import NIOCore

/// Where a `NodeLink` is in the life cycle of its connection.
///
/// The usual path is `idle`, `connecting`, `up`. A connection that fails or is lost leads through `backingOff` to
/// `connecting` again. A stalled one leads to `replacing`, and from there to `up`, or to `connecting` if the old
/// connection ends first. Every state can lead to `closed`.
enum ConnectionState {
    /// The link has not been started.
    case idle
    /// A connection is being made, including TLS and handshake. The value is nil while the link waits for
    /// credentials, or for its owner to find the server.
    case connecting(NodeConnection?)
    /// The handshake is done, and the connection takes requests.
    case up(NodeConnection)
    /// The first connection still takes requests while a second is being made to take its place. The second is nil
    /// as in `connecting`.
    case replacing(NodeConnection, with: NodeConnection?)
    /// The last connection has failed, and this timer starts the next one.
    case backingOff(Scheduled<Void>)
    /// The link was closed, and never connects again.
    case closed

    /// Whether a connection takes requests.
    var isUp: Bool {
        switch self {
        case .up, .replacing: true
        case .idle, .connecting, .backingOff, .closed: false
        }
    }

    var isReplacing: Bool {
        if case .replacing = self { true } else { false }
    }

    /// Whether the next connection is not opened yet, because the link waits for credentials or for the server's address.
    var awaitsConnection: Bool {
        switch self {
        case .connecting(nil), .replacing(_, with: nil): true
        default: false
        }
    }

    /// The connection that takes requests, or will after its handshake.
    var current: NodeConnection? {
        switch self {
        case .up(let connection), .replacing(let connection, _): connection
        case .connecting(let connection): connection
        case .idle, .backingOff, .closed: nil
        }
    }

    /// The connection that is being made to take the place of `current`.
    var replacement: NodeConnection? {
        if case .replacing(_, let replacement) = self { replacement } else { nil }
    }
}
