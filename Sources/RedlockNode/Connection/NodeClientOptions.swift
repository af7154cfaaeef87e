package import RedlockCore

package struct NodeClientOptions: Sendable {
    /// How long connecting may take, with TLS and handshake.
    package var connectTimeout: Nanoseconds = .seconds(1)
    /// A connection that leaves requests unanswered for this long is closed, and the client reconnects.
    package var stallTimeout: Nanoseconds = .seconds(5)
    /// A second connection is made beside the first if a request stays unanswered for this long.
    package var replacementTimeout: Nanoseconds = .milliseconds(125)
    /// How many requests may wait for an answer before new attempts treat the node as down. What leases depend on may be four times
    /// as many. So a frozen node uses limited memory: with the releases, eight times this many commands of about 150 bytes and the
    /// key's length, 5 MiB by default.
    package var inFlightLimit = 4096
    package var reconnect = RetrySchedule(base: .milliseconds(20), cap: .seconds(1))
    /// The client's name in the server's CLIENT LIST.
    package var clientName = "redlock"
    /// Q: no lock lasts longer (Protocol.md#constants).
    package var longestLock: Nanoseconds = .seconds(61)
    /// Votes count only if the server has been up for this long; nil counts every vote (Protocol.md#votes).
    package var quarantine: Nanoseconds?
    package var drift = DriftBound()
    package var handshakeKind = HandshakeKind.full

    package init() {}

    /// What the handshake contains.
    package enum HandshakeKind: Hashable, Sendable {
        /// Everything that locks need.
        case full
        /// The same for a client that runs no scripts. The user may write keys that begin with `prefix`.
        case withoutScripts(prefix: String)
        /// Only password and name, in the first database: for a look at a server that may be unfit. No lock is requested on such a connection.
        case bare
        /// A subscription to this inbox. Nothing else is requested on such a connection.
        case listening(to: UInt64)

        var isListening: Bool { if case .listening = self { true } else { false } }
    }
}
