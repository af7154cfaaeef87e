/// One reader's part of a shared lock, as a node stores it.
package struct ReaderShare: Sendable, Hashable {
    package let value: [UInt8]
    /// Negative for a share that has expired. It stays until the next reader comes or goes.
    package let left: Duration

    package init(value: [UInt8], left: Duration) {
        self.value = value
        self.left = left
    }

    /// Parses the members of `redlock.readers:KEY` with their scores, which are the expiries. Nil if the node refused to show them.
    package static func all(in readers: RESPValue, nowMs: Int64?, lockTTL: Duration) -> [ReaderShare]? {
        guard let expiries = readers.pairs?.map({ (value: $0, ms: max($1.number ?? 0, 0)) }) else { return nil }
        // The lock's key expires with the last share, which tells the time to a user without TIME.
        let now = nowMs.map { Duration.milliseconds($0) } ?? .milliseconds(expiries.last?.ms ?? 0) - lockTTL
        return expiries.map { ReaderShare(value: $0.value, left: .milliseconds($0.ms) - now) }
    }
}
