package import RedlockCore

/// Follows a server's `evicted_keys`, as evidence of why a lock's key is gone. A pure value.
package struct EvictionCounter: Sendable {
    /// The latest count, and the server process that reported it.
    private var latest: (count: Int64, runID: String)?
    /// When a count was last read that was larger than the one before it.
    package private(set) var lastRiseAt: Instant?

    /// Records a count. The first one of a server process is compared with that of the handshake, `server`.
    mutating func record(_ count: Int64, of server: ServerIdentity, at now: Instant) {
        let previous = latest?.runID == server.runID ? latest?.count : server.evictedKeys
        if let previous, count > previous { lastRiseAt = now }
        latest = (count: count, runID: server.runID)
    }
}
