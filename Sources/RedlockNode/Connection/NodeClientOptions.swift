package import RedlockCore

/// The settings of a `NodeClient`.
package struct NodeClientOptions: Sendable {
    /// How long connecting may take, including TLS and the handshake.
    package var connectTimeout: Nanoseconds = .seconds(1)
    /// How long a connection may leave requests unanswered before the client closes it and reconnects.
    package var stallTimeout: Nanoseconds = .seconds(5)
    /// How long a connection may leave requests unanswered before the client opens a second one to replace it.
    package var replacementTimeout: Nanoseconds = .milliseconds(125)
    /// How many requests may be unanswered before new attempts treat the node as down.
    ///
    /// Requests that leases depend on may be four times as many. So a frozen node uses bounded memory: with the
    /// releases, eight times this many commands of about 150 bytes plus the key's length, 5 MiB by default.
    package var inFlightLimit = 4096
    /// The backoff between attempts to connect.
    package var reconnect = RetrySchedule(base: .milliseconds(20), cap: .seconds(1))
    /// The client's name in the server's `CLIENT LIST`.
    package var clientName = "redlock"
    /// The longest time that any client's lock can last, including drift: Q in Protocol.md#constants.
    package var longestLock: Nanoseconds = .seconds(61)
    /// How long a server must have been up before its votes count; nil turns the restart quarantine off
    /// (Protocol.md#votes).
    package var quarantine: Nanoseconds?
    /// How much the rates of the client's and the server's clocks may differ.
    package var drift = DriftBound()
    package var handshakeKind = HandshakeKind.full
    /// The prefix of all lock keys. It is also part of the name of the key that records a failover node's current
    /// primary, and it chooses the hash slot in a Cluster.
    package var keyPrefix = ""
    /// The hash slot whose owner the client connects to in a Cluster; nil for the slot of the locks.
    package var clusterSlot: Int?
    /// Whether a client of a failover node keeps checking that its server is the current primary. It applies only
    /// with the `full` handshake, and is false only for clients that count no votes.
    package var tracksTerm = true
    /// Whether this is the only node of its configuration, so that its extensions may count during a quarantine (F5).
    package var isOnlyNode = false

    package init() {}

    /// What a connection is for, which decides the commands of its `Handshake`.
    package enum HandshakeKind: Hashable, Sendable {
        /// The handshake of a connection for locks: it identifies the server, loads the scripts, and reads the
        /// admission marker, the key that can shorten or prolong the server's quarantine.
        case full
        /// For locks without scripts: tests `SET … IFEQ` instead of loading scripts, on a key that begins with
        /// `prefix`.
        case withoutScripts(prefix: String)
        /// For inspecting a server that may be unfit: only logs in and sets the client's name, and stays in database 0.
        /// No lock is requested on such a connection.
        case bare
        /// For handovers: subscribes to the handover channel with this id. Nothing else is sent on such a connection.
        case listening(to: UInt64)

        var isListening: Bool {
            if case .listening = self { true } else { false }
        }
    }
}
