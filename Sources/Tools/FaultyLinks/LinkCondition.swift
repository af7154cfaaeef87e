package import NIOCore

/// The effect of one or more network faults on a link.
package struct LinkCondition: Sendable, Hashable {
    /// The latency that is added in each direction.
    var delay: TimeAmount = .zero
    /// The maximum of a random latency that is added to `delay`. Bytes stay in order.
    var jitter: TimeAmount = .zero
    /// The number of bytes that are delivered at a time, or nil to deliver each read in one piece.
    var slice: Int?
    /// Whether the client's bytes are held back until the link heals, as TCP does during a partition.
    var holdsRequests = false
    /// Whether the node's bytes are held back until the link heals.
    var holdsReplies = false
    /// Whether the Pub/Sub messages of the node are dropped.
    var losesMessages = false
    /// Texts that select connections by their client's first bytes. Those connections are held back in both directions.
    var heldOpenings: [[UInt8]] = []

    /// A partition, which holds back the bytes of both directions.
    package static let partitioned = LinkCondition(holdsRequests: true, holdsReplies: true)

    /// A partition of only the connections whose client has `text` in its first bytes, where several clients share a link.
    package init(holdingConnectionsThatOpenWith text: String) { heldOpenings = [Array(text.utf8)] }

    package init(
        delay: TimeAmount = .zero, jitter: TimeAmount = .zero, slice: Int? = nil, holdsRequests: Bool = false, holdsReplies: Bool = false,
        losesMessages: Bool = false
    ) {
        self.delay = delay
        self.jitter = jitter
        self.slice = slice
        self.holdsRequests = holdsRequests
        self.holdsReplies = holdsReplies
        self.losesMessages = losesMessages
    }

    /// The effect of two faults at once: delays add up, and the smaller slice applies.
    func combined(with other: LinkCondition) -> LinkCondition {
        var combined = LinkCondition(
            delay: delay + other.delay, jitter: jitter + other.jitter, slice: [slice, other.slice].compactMap(\.self).min(),
            holdsRequests: holdsRequests || other.holdsRequests, holdsReplies: holdsReplies || other.holdsReplies,
            losesMessages: losesMessages || other.losesMessages)
        combined.heldOpenings = heldOpenings + other.heldOpenings
        return combined
    }
}
