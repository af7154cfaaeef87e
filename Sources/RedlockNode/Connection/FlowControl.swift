import RedlockCore

/// The limits on unanswered requests for one node. They bound the memory that a frozen node uses, and the time that a
/// request spends behind others. Releases are never limited: there are no more of them than attempts.
///
/// In all functions, `load` is the connection's `RequestPipeline.load`.
struct FlowControl {
    /// Requests that leases depend on may fill this many times the limit, so a flood of new attempts cannot cost a
    /// lease.
    private static let leaseLimitFactor = 4
    /// A smaller configured limit is raised to this value for the requests that leases depend on.
    private static let smallestLimitForLeases = 64
    /// How many attempts a node is expected to answer in time before its throughput has been measured.
    private static let initialWindow = 64
    /// How many attempts are worth trying, however slow the node was.
    private static let smallestWindow = 16
    /// Longer spans are cut to this, so the arithmetic cannot overflow.
    private static let longestSpan = Nanoseconds.seconds(60)

    /// How many requests may be unanswered before new attempts skip the node (`NodeClientOptions.inFlightLimit`).
    let limit: Int

    /// How many more attempts to acquire a lock fit under the limit.
    func capacity(load: Int) -> Int { max(limit - load, 0) }

    /// Whether extensions, and second rounds for fencing tokens, fit under their higher limit.
    func acceptsLeaseRequests(load: Int) -> Bool {
        load < max(limit, Self.smallestLimitForLeases) * Self.leaseLimitFactor
    }

    /// How many more attempts the node would answer within `span`; negative if it already has too many.
    ///
    /// - Parameter roundTrip: the network's share of the sample's duration. Even an idle node needs that long.
    func promptCapacity(within span: Nanoseconds, load: Int, sample: ThroughputSampler.Sample?, roundTrip: Nanoseconds?) -> Int {
        var window = Self.initialWindow
        if let sample {
            let busyMicroseconds = max((sample.duration - (roundTrip ?? .zero)).count / 1_000, 1)
            let spanMicroseconds = min(span, Self.longestSpan).count / 1_000
            window = max(Int(clamping: Int64(sample.replies) * spanMicroseconds / busyMicroseconds), Self.smallestWindow)
        }
        let largestWindow = limit / 4 + 1
        return min(window, largestWindow) - load
    }
}

/// Measures how fast a node answers. It follows one lock request at a time, from the write to the reply.
struct ThroughputSampler {
    /// The node gave `replies` replies within `duration`.
    struct Sample {
        let replies: Int
        let duration: Nanoseconds
    }

    private struct Measurement {
        /// How many replies the node owed when the followed request was written, including the reply to that request.
        let replies: Int
        let start: Instant
        var remaining: Int
    }

    /// The last complete sample; nil before the first.
    private(set) var latest: Sample?
    private var current: Measurement?

    /// Follows the last of `unanswered` requests, unless another request is being followed.
    mutating func beginSampleIfIdle(unanswered: Int, at now: Instant) {
        if current == nil { current = Measurement(replies: unanswered, start: now, remaining: unanswered) }
    }

    mutating func countReply(at now: Instant) {
        current?.remaining -= 1
        guard let finished = current, finished.remaining == 0 else { return }
        latest = Sample(replies: finished.replies, duration: now - finished.start)
        current = nil
    }
}
