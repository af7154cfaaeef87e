import RedlockCore

/// The limits on unanswered requests for one node. They bound the memory that a frozen node uses, and the time that a
/// request spends behind others. Releases are never limited: there are no more of them than attempts.
///
/// In all functions, `load` is the connection's `RequestPipeline.load`.
struct FlowControl {
    /// The factor by which extensions and other requests that leases depend on may exceed the limit on unanswered
    /// requests, so that a flood of new attempts cannot cost a lease.
    private static let leaseLimitFactor = 4
    /// The least limit on unanswered requests from which the higher limit for extensions, and for other requests
    /// that leases depend on, is computed. A smaller configured limit is raised to this value for that purpose.
    private static let smallestLimitForLeases = 64
    /// How many attempts a node is expected to answer in time before its throughput has been measured.
    private static let initialWindow = 64
    /// The least number of lock attempts that a node is expected to answer in time, however slow its measured
    /// throughput is.
    private static let smallestWindow = 16
    /// The longest time span for which a node's throughput is extrapolated. Longer spans are cut to this, so the
    /// arithmetic cannot overflow.
    private static let longestSpan = Nanoseconds.seconds(60)

    /// How many requests may be unanswered before new attempts skip the node (`NodeClientOptions.inFlightLimit`).
    let limit: Int

    /// How many more attempts to acquire a lock fit under the node's limit on unanswered requests.
    func capacity(load: Int) -> Int { max(limit - load, 0) }

    /// Whether the node's limit on unanswered requests leaves room for extensions, and for requests that raise a
    /// fencing counter. These have a higher limit than new attempts.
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

/// Measures how fast a node answers. It follows one request at a time, from the write to the reply.
struct ThroughputSampler {
    /// The node gave `replies` replies within `duration`.
    struct Sample {
        let replies: Int
        let duration: Nanoseconds
    }

    private struct Measurement {
        /// How many replies the node owed when the request that is being timed was written, including the reply to that
        /// request.
        let replies: Int
        let start: Instant
        var remaining: Int
    }

    /// The last complete measurement of the node's throughput; nil before the first.
    private(set) var latest: Sample?
    private var current: Measurement?

    /// Starts to measure the node's throughput by timing the last of its `unanswered` requests, unless a
    /// measurement is already running.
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
