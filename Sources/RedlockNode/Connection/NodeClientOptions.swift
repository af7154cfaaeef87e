package import RedlockCore

/// The settings of the connections to a node, and of the `NodeClient` that counts its votes.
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
    /// Whether locks are taken with scripts. If not, the server must know `SET … IFEQ`.
    package var usesScripts = true
    /// The prefix of the `IntactMarker` and the `TermMarker`. In a Cluster, it chooses the hash slot.
    package var keyPrefix = ""
    /// Whether this is the only node of its configuration, so that its extensions may count during a quarantine (F5).
    package var isOnlyNode = false
    /// Whether the client is an *observer*, such as `redlock watch`. It takes no locks, so its settings may differ from those
    /// of the clients that do. It therefore stores no conclusion that would let them count a node's votes sooner.
    package var isObserver = false

    package init() {}
}
