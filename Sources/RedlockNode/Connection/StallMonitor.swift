import RedlockCore

// The problem: a connection that leaves requests unanswered may lead to a slow server, or the network may have dropped
// it silently while new connections work. Closing it loses the answers in the first case. Waiting loses leases in the
// second.
//
// The idea: after a short silence, make a second connection, and let the two race. A slow server answers the first
// connection before it finishes the handshake of the second. Only after a long silence is the first closed outright.
//
// The handshakes of a thousand clients would keep a slow server slow. So the silence before a race depends on the
// client's `Stake`, and on how many recent races were in vain, of which `AdaptiveTimeout` forgets one every ten seconds.
// With the default options:
//
//   races in vain    0         1         2 or more
//   lease            125 ms    250 ms    500 ms to 4 s
//   call             125 ms    1.625 s   5 s
//   placeInQueue     1.625 s   1.625 s   5 s
//
// A slow past delays only the first race. If the second connection fails too, the next follows after one connect timeout,
// or after four if the server had accepted it. So a node that is back is found within 5 s, however slow it was before.

/// What a client stands to lose if its connection is dead.
package enum Stake: Sendable {
    /// A held lease, which must be extended in time.
    case lease
    /// The answer to a call, which has only an attempt timeout. An idle client may get such a call at any moment.
    case call
    /// Only time: all calls wait for a holder, and are far from their deadlines.
    case placeInQueue
}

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

    /// How much longer a client waits for a reply if it is in no hurry.
    private static let patience = Nanoseconds.milliseconds(1_500)
    /// The most connect timeouts that a handshake may take. Starting over repeats a slow server's work, but an accepted
    /// connection can be dead too.
    private static let longestHandshakeFactor: Int64 = 4

    /// How long a silence lasts before a replacement is opened, while the node has not been slow.
    var replacementTimeout: Nanoseconds
    /// Stretches the timeouts of this monitor, and the connect timeout, while the node is slow.
    var adaptiveTimeout = AdaptiveTimeout()
    private let stallTimeout: Nanoseconds
    private let connectTimeout: Nanoseconds
    private var stake = Stake.call
    /// Since when more than a `placeInQueue` is at stake; `distantFuture` while it is not.
    private var hurriesSince = Instant.distantPast
    /// No connection is opened to replace a silent one before this instant, because that was just tried or this
    /// process just ran late.
    private var earliestReplacement = Instant.distantPast

    init(_ options: NodeClientOptions) {
        replacementTimeout = options.replacementTimeout
        stallTimeout = options.stallTimeout
        connectTimeout = options.connectTimeout
    }

    mutating func setStake(_ stake: Stake, at now: Instant) {
        self.stake = stake
        hurriesSince = stake == .placeInQueue ? .distantFuture : min(hurriesSince, now)
        // A check that became due in the past would pass for a late timer.
        earliestReplacement = max(earliestReplacement, now)
    }

    /// How many connect timeouts a connection may take once the server has accepted it.
    func handshakeFactor(at now: Instant) -> Int64 {
        stake == .placeInQueue ? Self.longestHandshakeFactor : min(adaptiveTimeout.factor(at: now), Self.longestHandshakeFactor)
    }

    /// Gives the next handshake more time, unless it has the most already.
    mutating func handshakeTimedOut(at now: Instant) {
        if adaptiveTimeout.factor(at: now) < Self.longestHandshakeFactor { adaptiveTimeout.timeoutWasTooShort(at: now) }
    }

    /// The instant from which a silence counts against the node, which may lie ahead.
    ///
    /// Replacements and outages are both timed from here, so that patience does not make a dead connection an outage.
    func start(of silence: RequestPipeline.Silence) -> Instant {
        let endOfPatience = min(hurriesSince, silence.urgentSince, silence.since + Self.patience)
        return max(silence.since, endOfPatience)
    }

    /// When `check` is due for a connection that stays silent.
    ///
    /// - Parameter isReplacing: whether a replacement is already being opened.
    func nextCheck(in silence: RequestPipeline.Silence, isReplacing: Bool) -> Instant {
        let closeAt = start(of: silence) + closeTimeout(in: silence)
        if isReplacing { return closeAt }
        return min(closeAt, max(replaceAt(in: silence), earliestReplacement))
    }

    /// Decides whether to replace or close a connection that is still silent when its check is due, or to wait
    /// longer.
    ///
    /// - Parameter isLate: whether the timer of this check was late, by the `LatenessMonitor`.
    mutating func check(in silence: RequestPipeline.Silence, isLate: Bool, at now: Instant) -> Action {
        if isLate {
            earliestReplacement = now + replacementTimeout
            return .postpone
        }
        let timeout = closeTimeout(in: silence)
        if now - start(of: silence) >= timeout { return .close(timeout: timeout) }
        earliestReplacement = now + connectTimeout
        return .replace
    }

    /// When a silence calls for a replacement, by the table at the top of this file.
    private func replaceAt(in silence: RequestPipeline.Silence) -> Instant {
        let factor = adaptiveTimeout.factor(at: silence.since)
        if stake == .lease || factor == 1 { return start(of: silence) + replacementTimeout * factor }
        let timeout = factor == 2 ? min(Self.patience + replacementTimeout, stallTimeout) : stallTimeout
        return silence.since + timeout
    }

    /// How long a connection may be silent before it is closed.
    private func closeTimeout(in silence: RequestPipeline.Silence) -> Nanoseconds {
        stallTimeout * adaptiveTimeout.factor(at: silence.since)
    }
}
