import RedlockCore

/// The connections that the network has silently dropped in a quiet run, and what that may cost (Guarantees.md#inexact-answers).
///
/// A client notices that a node has stopped responding, and replaces the connection. The replacement comes too late if the call
/// is about to time out and has no `waitingForNodes`, or if the replacement is dropped too: to avoid overloading a slow server, the
/// client then waits for its connection timeout before it tries again. The manual's third case, a node that has recently been slow,
/// has no excuse here.
struct DroppedConnections {
    /// A waiting call renews its queue entry within 1.5 s, and then needs time to notice the silence and to back off.
    private static let timeToAskAgain = Nanoseconds.seconds(2)
    /// An idle client meets the silence at its next probe.
    private static let probeInterval = Nanoseconds.seconds(2)
    /// The connect timeout, which `StallMonitor` leaves between two replacements, and the time to notice a silence.
    private static let replacementInterval = Nanoseconds.milliseconds(1_250)

    private let operations: [Operation]
    /// When each process has lost its connections, in ascending order.
    private var times: [Int: [Instant]] = [:]
    private var limitsOutages = false

    init(_ operations: [Operation]) {
        self.operations = operations
        // Only in a quiet run is every impairment a dropped connection.
        var isQuiet = false
        for operation in operations {
            switch operation.what {
            case .quiet: isQuiet = true
            case .configured(let settings): limitsOutages = settings.waitingForNodes != nil
            case .impaired where isQuiet && times[operation.process]?.last != operation.at:
                times[operation.process, default: []].append(operation.at)
            default: break
            }
        }
    }

    /// Whether a waiting call has lost its connections too late for another request. `punctuality` checks that the call has
    /// lasted until its deadline.
    func comeNearDeadline(ofCall id: Int) -> Bool {
        guard !times.isEmpty, !limitsOutages else { return false }
        guard let call = Call.all(in: operations).first(where: { $0.id == id }), call.waiting ?? .zero > .zero else { return false }
        let lastSeconds = call.interval.suffix(lasting: Self.timeToAskAgain)
        return times[call.process, default: []].contains { lastSeconds.contains($0) }
    }

    /// Whether a lease had too little validity left to await the replacement of its connections.
    func explainLoss(of lease: HeldLease, at operation: Operation) -> Bool {
        delayReplacement(at: operation) && lease.validUntil <= operation.at + Self.replacementInterval
    }

    /// Whether the operation's process may have lost connections that were too new to be replaced yet.
    func delayReplacement(at operation: Operation) -> Bool {
        let own = times[operation.process, default: []]
        return zip(own, own.dropFirst()).contains { first, second in
            let latestReplacement = min(first + Self.probeInterval, second)
            return second <= operation.at && operation.at <= latestReplacement + Self.replacementInterval
        }
    }
}
