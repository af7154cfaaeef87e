import RedlockCore

// The problem: a connection that leaves requests unanswered may lead to a slow server, or the network may have dropped
// it silently while new connections work. Closing it loses the answers in the first case. Waiting loses leases in the
// second.
//
// The idea: after a short silence, make a second connection, and let the two race. A slow server answers the first
// connection before it finishes the handshake of the second. Only after a long silence is the first closed outright.
//
// An example with the default options: a request is unanswered at 125 ms, so a replacement is opened. If the reply
// comes first, the replacement is closed and `AdaptiveTimeout` doubles the timeouts. If the handshake ends first, the
// replacement takes over. If neither happens, the stalled connection is closed at 5 s.

/// Decides when a connection that leaves requests unanswered is replaced or closed. A pure value.
struct StallMonitor {
    /// What to do about a silent connection.
    enum Action {
        /// Postpone the decision about the silent connection: this process ran late, so that time does not count as
        /// silence. The replies may be here unread, and the node may run on the same busy machine.
        case postpone
        /// Open a second connection to take the place of the silent one.
        case replace
        /// Close the connection, which was silent for `timeout`.
        case close(timeout: Nanoseconds)
    }

    /// How long a request may stay unanswered before a replacement is opened, while the node has not been slow.
    var replacementTimeout: Nanoseconds
    /// Stretches the timeouts of this monitor, and the connect timeout, while the node is slow.
    var adaptiveTimeout = AdaptiveTimeout()
    private let stallTimeout: Nanoseconds
    private let connectTimeout: Nanoseconds
    /// No connection is opened to replace a silent one before this instant, because that was just tried or this
    /// process just ran late.
    private var earliestReplacement = Instant.distantPast

    init(_ options: NodeClientOptions) {
        replacementTimeout = options.replacementTimeout
        stallTimeout = options.stallTimeout
        connectTimeout = options.connectTimeout
    }

    /// When `check` is due for a connection that stays silent.
    ///
    /// - Parameter isReplacing: whether a replacement is already being opened.
    func nextCheck(silentSince: Instant, isReplacing: Bool) -> Instant {
        let closeAt = silentSince + closeTimeout(silentSince: silentSince)
        if isReplacing { return closeAt }
        let replaceAt = silentSince + replacementTimeout * adaptiveTimeout.factor(at: silentSince)
        return min(closeAt, max(replaceAt, earliestReplacement))
    }

    /// Decides whether to replace or close a connection that is still silent when its check is due, or to wait
    /// longer.
    ///
    /// - Parameter isLate: whether the timer of this check was late, by the `LatenessMonitor`.
    mutating func check(silentSince: Instant, isLate: Bool, at now: Instant) -> Action {
        if isLate {
            earliestReplacement = now + replacementTimeout
            return .postpone
        }
        let timeout = closeTimeout(silentSince: silentSince)
        if now - silentSince >= timeout { return .close(timeout: timeout) }
        earliestReplacement = now + connectTimeout * adaptiveTimeout.factor(at: now)
        return .replace
    }

    /// How long a connection may be silent before it is closed.
    private func closeTimeout(silentSince: Instant) -> Nanoseconds {
        stallTimeout * adaptiveTimeout.factor(at: silentSince)
    }
}
