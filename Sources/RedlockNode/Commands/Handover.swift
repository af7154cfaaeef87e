package import RedlockCore

/// A node's Pub/Sub message that it has handed a lock over to a lease in the wait queue (Protocol.md#wait-queue).
package struct Handover: Hashable, Sendable {
    /// The ID of the lease, as it was sent in the `QueuePosition`.
    package let lease: UInt32
    /// The token that the node has stored in the lock's key.
    package let token: LockToken
    /// The proposed fencing token, or 0 without fencing.
    package let fence: UInt64
    /// What lets the handover count as a vote without another request. Nil for shared locks, and if the node could not read
    /// its replication ID.
    package let proof: Proof?

    /// The node's state at a handover, with which the client rules out a clock step and a spell as a replica.
    package struct Proof: Hashable, Sendable {
        /// The node's wall clock, since 1970.
        package let time: Nanoseconds
        /// The node's `master_replid`, which changes if the node becomes a replica.
        package let replicationID: String
    }

    /// Parses a Pub/Sub message of the form `LEASE FENCE TOKEN [NOW_US REPLICATION_ID]`; nil for any other reply.
    init?(_ tape: ReplyTape) {
        // The reply is an array of "message", the channel and the payload.
        guard tape.tokens.count == 4, tape.tokens[0].kind == .array, tape.isText(tape.tokens[1], "message") else {
            return nil
        }
        // Splits bytes, because splitting characters is slow, and a waiting client does little else.
        let words = tape.text(tape.tokens[3]).utf8.split(separator: UInt8(ascii: " ")).map { Substring($0) }
        let hasProof = words.count == 5
        guard words.count == 3 || hasProof,
            let lease = UInt32(words[0], radix: 16),
            let fence = UInt64(words[1]),
            words[2].utf8.count == LockToken.wireLength,
            let high = UInt64(words[2].prefix(16), radix: 16),
            let low = UInt64(words[2].suffix(16), radix: 16)
        else { return nil }
        self.lease = lease
        self.fence = fence
        token = LockToken(high: high, low: low)
        if hasProof, let microseconds = Int64(words[3]) {
            proof = Proof(time: Nanoseconds(1_000) * microseconds, replicationID: String(words[4]))
        } else {
            proof = nil
        }
    }
}
