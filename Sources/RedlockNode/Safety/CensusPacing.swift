package import RedlockCore

/// How often clients may ask a server for `CLIENT LIST`, whose cost grows with the number of its connections. A pure value.
package struct CensusPacing {
    /// Up to this many connections, a list is so cheap that all clients may ask at once.
    private static let fewConnections: Int64 = 100

    private let connections: Int64

    package init(connections: Int) { self.connections = Int64(min(max(connections, 0), 1_000_000)) }

    /// The time between two routine censuses. If every connection is a client's, they list 1,000 connections per second in all.
    package var routineInterval: Nanoseconds { max(.seconds(4), .milliseconds(connections * connections)) }

    /// For how long a census is recent enough for a client that has not acquired a lock yet.
    package var validity: Nanoseconds { max(.seconds(1), .milliseconds(connections * 10)) }

    /// The command with which clients take turns on a server with many connections; nil if it has few. A turn lasts 100 µs for
    /// each connection, and listing one takes a few. So a crowd that starts together leaves the server time for locks, and a client
    /// that starts alone always asks.
    ///
    /// Each lane has its own key, because it must not take the turn of its client's other lanes.
    package func turn(prefix: String, lane: Int, of lanes: Int) -> [String]? {
        guard connections > Self.fewConnections else { return nil }
        return ["SET", "\(prefix)redlock.probe:census\(lane)", "1", "NX", "PX", "\(connections * Int64(lanes) / 10)"]
    }
}
